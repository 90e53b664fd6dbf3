/** Tests zkCli on three peers whose leader is killed again and again. */
import { sleep, until } from '../support/processes/waiting.ts'
import { Console, type ConsoleCommand } from './console.ts'
import { connectedClient, exists } from './node-client.ts'
import type { Survivor } from './survivors.ts'

/** Sends a command, and waits for this answer. */
type Ask = (line: string, answer: RegExp) => Promise<RegExpExecArray>

/** Creates a znode twice a second until `finish` is called. */
export async function survivingZkCli(servers: string, command: ConsoleCommand): Promise<Survivor> {
  const console = new Console(command(servers))
  const ask: Ask = (line, answer) => {
    console.say(line)
    return console.match(answer)
  }
  await console.match(/state:SyncConnected/)
  await ask('create /zkcli', /^Created \/zkcli$/m)
  await ask('create -e /zkcli/owned', /^Created \/zkcli\/owned$/m)
  await ask('create /zkcli/watched before', /^Created \/zkcli\/watched$/m)
  await ask('get -w /zkcli/watched', /^before$/m)
  const over = new AbortController()
  const working = createZnodes(ask, over.signal)
  // `finish` reports the error.
  working.catch(() => undefined)
  return {
    async finish() {
      over.abort()
      const made = await working
      const [, names = ''] = await ask('ls /zkcli', /^\[(.*)\]$/m)
      const there = new Set(names.split(', '))
      const missing = made.filter((name) => !there.has(name))
      if (made.length === 0 || missing.length > 0) {
        throw new Error(
          `of ${made.length} acknowledged writes, these are missing: ${missing.join(' ')}`,
        )
      }
      // These are the ephemerals of its current session.
      await ask('getEphemerals', /^\[\/zkcli\/owned\]$/m)
      await ask('set /zkcli/watched after', /type:NodeDataChanged path:\/zkcli\/watched/)
      console.say('quit')
      await console.end()
      const witness = await connectedClient(servers)
      const isGone = async (): Promise<boolean> => (await exists(witness, '/zkcli/owned')) === null
      await until('its ephemeral is deleted with its session', isGone)
      witness.close()
      return `${made.length} writes`
    },
  }
}

/** Returns the names of the acknowledged znodes. */
async function createZnodes(ask: Ask, over: AbortSignal): Promise<string[]> {
  const made: string[] = []
  for (let next = 0; !over.aborted; next += 1) {
    const path = `/zkcli/${String(next)}`
    const [answer] = await ask(`create ${path}`, new RegExp(`^.*${path}$`, 'm'))
    if (answer === `Created ${path}`) made.push(String(next))
    else if (!answer.includes('ConnectionLoss')) throw new Error(answer)
    await sleep(500)
  }
  return made
}
