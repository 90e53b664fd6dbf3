/**
 * Follows docs/start/getting-started.md in one shell, from an empty folder. The comments of its commands are the expected
 * answers. Only the addresses and one pause differ from the page, and `npm pack` copies the tarball instead of building it again.
 */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { freePorts } from '../../support/processes/free-ports.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { readCode } from '../../support/source-files.ts'
import { clean, replaced } from './project.ts'

const page = 'docs/start/getting-started.md'
const port = /\b800\d\b/g
const invoice = /invoice \d+/g
/** The first start is announced, a busy machine makes calls wait, a stop waits for a request, and the crash can interrupt a report. */
const expectedWarning = /\[CONCLAVE_(BOOTSTRAP|WAITING|STOPPING)\]|was interrupted in/
const lastStop = 'kill $first $second'

interface Guide {
  readonly script: string
  /** The address of the peer that the guide kills. */
  readonly killed: string
}

async function readGuide(tarball: string): Promise<Guide> {
  const [install = '', ...steps] = readCode(page, 'sh')
  const [program = ''] = readCode(page, 'js')
  // A reader is slower than a script, and sees what the others print seconds after the crash.
  const commands = replaced(steps.join(''), { [lastStop]: `sleep 4; ${lastStop}` })
  const named = [...new Set(commands.match(port))]
  const free = await freePorts(2 * named.length)
  const peerPorts = Object.fromEntries(named.map((_, at) => [free[at]!, free[named.length + at]]))
  const listen = `listen: { host: '127.0.0.1', port: ${JSON.stringify(peerPorts)}[PORT] }`
  const script = [
    replaced(install, { '../conclave': `'${tarball}'` }),
    `cat > shop.mjs <<'END'`,
    replaced(program, {
      'listen(PORT)': "listen(PORT, '127.0.0.1')",
      'process.env.SECRET': `process.env.SECRET, ${listen}`,
    }),
    'END',
    commands.replace(port, (one) => String(free[named.indexOf(one)])),
  ].join('\n')
  return { script, killed: `127.0.0.1:${free.at(-1)}` }
}

/** Returns all that the commands have printed. */
export async function checkGuide(folder: string, tarball: string): Promise<string> {
  mkdirSync(folder)
  const { script, killed } = await readGuide(tarball)
  const fromCache = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
  const shell = new ServiceProcess({
    // After a failed command, the replicas would keep the output open.
    command: ['bash', '-c', `trap 'echo "failed: $BASH_COMMAND"; kill -9 -$$' ERR\n${script}`],
    channel: 'text',
    cwd: folder,
    env: { ...clean, ...fromCache, ENSEMBLE: undefined, SECRET: undefined },
    isGroup: true,
  })
  try {
    await until('the last command has ended', () => !shell.isUp, 300_000)
    assert.equal(await shell.ended, 0)
    assert.deepEqual(shell.text.match(invoice), script.match(invoice))
    const times = shell.text.match(/(?<=writes the report of )\S+/g) ?? []
    assert.ok(times.length > 0, 'the job has not run')
    assert.equal(new Set(times).size, times.length, 'a report was written twice')
    const warnings = shell.text.match(/\[CONCLAVE_.*/g) ?? []
    const isOfCrash = (line: string): boolean =>
      line.startsWith('[CONCLAVE_VOTER_MISSING]') && line.includes(` at ${killed} `)
    assert.deepEqual(
      warnings.filter((line) => !expectedWarning.test(line) && !isOfCrash(line)),
      [],
    )
    return shell.text
  } catch (error) {
    throw new Error(`${page} has printed:\n${shell.text}`, { cause: error })
  } finally {
    await shell.kill()
  }
}
