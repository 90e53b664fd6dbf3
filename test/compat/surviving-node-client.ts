/** Tests node-zookeeper-client on three peers whose leader is killed again and again. */
import { promisify } from 'node:util'
import zookeeper, { type Client } from 'node-zookeeper-client'
import { sleep, until } from '../support/processes/waiting.ts'
import { connectedClient, create, exists, isUnknown } from './node-client.ts'
import type { Survivor } from './survivors.ts'

/** Creates znodes until `finish` is called. */
export async function survivingNodeClient(servers: string): Promise<Survivor> {
  const [client, witness] = [await connectedClient(servers), await connectedClient(servers)]
  const session = client.getSessionId()
  let lostCount = 0
  client.on('disconnected', () => (lostCount += 1))
  await create(client, '/node')
  await create(client, '/node-owned', zookeeper.CreateMode.EPHEMERAL)
  const told = new Promise<string>((resolve) => {
    void exists(client, '/node-end', (event) => resolve(event.getName()))
  })
  const over = new AbortController()
  const working = addZnodes(client, over.signal)
  // `finish` reports the error.
  working.catch(() => undefined)
  return {
    async finish() {
      over.abort()
      const made = await working
      const children = promisify<string, string[]>((path, done) => client.getChildren(path, done))
      const there = new Set(await children('/node'))
      const missing = made.filter((name) => !there.has(name))
      if (made.length === 0 || missing.length > 0) {
        throw new Error(
          `of ${made.length} acknowledged writes, these are missing: ${missing.join(' ')}`,
        )
      }
      const owner = (await exists(client, '/node-owned'))?.ephemeralOwner
      if (!client.getSessionId().equals(session) || owner?.equals(session) !== true) {
        throw new Error('the session has changed, or the owner of its ephemeral')
      }
      await create(witness, '/node-end')
      if ((await told) !== 'NODE_CREATED') throw new Error(`the watch reported ${await told}`)
      client.close()
      const isGone = async (): Promise<boolean> => (await exists(witness, '/node-owned')) === null
      await until('its ephemeral is deleted with its session', isGone)
      witness.close()
      return `${made.length} writes, ${lostCount} connections lost`
    },
  }
}

/** Returns the names of the acknowledged znodes. */
async function addZnodes(client: Client, over: AbortSignal): Promise<string[]> {
  const made: string[] = []
  for (let next = 0; !over.aborted; next += 1) {
    const name = String(next)
    try {
      await create(client, `/node/${name}`)
      made.push(name)
    } catch (error) {
      if (!isUnknown(error)) throw error
    }
    await sleep(5)
  }
  return made
}
