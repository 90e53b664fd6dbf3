/**
 * `npm run suite -- hardened`: recoveries, backups and restores in real containers that have a read-only root, no
 * capabilities and a user other than root. Only the data directory and the shared storage are writable. Needs root and `runc`.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Container, containerUser, newVolume } from '../../support/containers.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { installedProgram, installedProject } from '../../support/processes/installed-program.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'

interface Pod {
  readonly container: Container
  readonly volume: string
  readonly peerPort: number
  readonly httpPort: number
}

const cli = ['node', 'node_modules/.bin/conclave']
const { folder: project } = await installedProject()
await installedProgram('test/system/hardened/replica.ts')
chmodSync(project, 0o755)
const scratch = mkdtempSync(join(tmpdir(), 'conclave-hardened-'))
const [dns, backups, shared] = [newVolume(scratch), newVolume(scratch), newVolume(scratch)]
const onSharedStorage = { ENSEMBLE: 'file:///shared' }
const containers: Container[] = []
const begunMs = nowMs()
/** The highest value of the counter that a replica has returned. */
let count = 0

function say(text: string): void {
  console.log(`${((nowMs() - begunMs) / 1_000).toFixed(1).padStart(5)} s  ${text}`)
}

function run(
  args: readonly string[],
  volumes: Record<string, string>,
  env: Record<string, string> = {},
): Container {
  const container = new Container({ project, args, env, volumes, isRootReadOnly: true })
  containers.push(container)
  return container
}

/** Runs `conclave` on a directory in a container of its own, as a Job would. */
async function conclave(volume: string, ...args: readonly string[]): Promise<void> {
  const job = run([...cli, ...args, '--dir', '/data'], { '/data': volume, '/backups': backups })
  assert.equal(await job.ended, 0, job.text)
}

/** Starts a pod on each volume, and makes discovery list them. */
async function start(volumes: readonly string[], variables = {}): Promise<Pod[]> {
  const ports = await freePorts(2 * volumes.length)
  const pods = volumes.map((volume, index) => {
    const [peerPort, httpPort] = ports.slice(2 * index) as [number, number]
    const env = { PEER_PORT: String(peerPort), HTTP_PORT: String(httpPort), SECRET: 'a'.repeat(64) }
    const container = run(
      ['node', 'replica.mjs'],
      { '/data': volume, '/dns': dns, '/shared': shared },
      { ...env, ...variables },
    )
    return { container, volume, peerPort, httpPort }
  })
  list(pods.map(({ peerPort }) => peerPort))
  return pods
}

function list(ports: readonly number[]): void {
  writeFileSync(join(dns, 'next'), ports.map((port) => `127.0.0.1:${port}`).join(','))
  renameSync(join(dns, 'next'), join(dns, 'peers'))
}

const emptyVolumes = (length: number): string[] => Array.from({ length }, () => newVolume(scratch))

async function kill(pods: readonly Pod[]): Promise<void> {
  await Promise.all(pods.map(({ container }) => container.stop('SIGKILL')))
}

/** Waits until each pod has written, and checks that the counter has continued. */
async function expectWrites(pods: readonly Pod[]): Promise<void> {
  const signal = AbortSignal.timeout(120_000)
  for (const { httpPort } of pods) {
    let response: Response | undefined
    while (response?.ok !== true) {
      await sleep(200)
      signal.throwIfAborted()
      response = await fetch(`http://127.0.0.1:${httpPort}`, { signal }).catch(() => undefined)
    }
    const next = Number(await response.text())
    assert.ok(next > count, `the counter went from ${count} to ${next}`)
    count = next
  }
}

async function deploy(variables = {}): Promise<Pod[]> {
  count = 0
  const pods = await start(emptyVolumes(3), variables)
  await expectWrites(pods)
  const { container } = pods[0]!
  assert.equal(await container.exec('id', '-u'), `${containerUser}\n`)
  await assert.rejects(container.exec('touch', '/tmp/file'), /Read-only file system/)
  say(`three replicas serve as user ${containerUser}, with a read-only root: counter ${count}`)
  return pods
}

async function recoversAutomatically(pods: readonly Pod[]): Promise<void> {
  const survivor = pods.at(-1)!
  await kill(pods.slice(0, -1))
  const next = [...(await start(emptyVolumes(2), onSharedStorage)), survivor]
  await expectWrites(next)
  assert.ok(readdirSync(survivor.volume).some((name) => name.startsWith('recovered-')))
  say(`two are lost and replaced, and the survivor recovers by itself: counter ${count}`)
  await kill(next)
}

/** The last pod has written last, so it has every write. */
async function recoversRunning(pods: readonly Pod[]): Promise<Pod> {
  const survivor = pods.at(-1)!
  await survivor.container.exec(...cli, 'backup', '/data/running.backup', '--dir', '/data')
  await survivor.container.exec(...cli, 'inspect', '/data/running.backup')
  await kill(pods.slice(0, -1))
  list([survivor.peerPort])
  // It refuses while the survivor still believes in its leader.
  await sleep(6_000)
  await survivor.container.exec(...cli, 'recover', '--dir', '/data')
  await expectWrites([survivor])
  say(`conclave backup and recover work in a running container: counter ${count}`)
  return survivor
}

async function restoresStopped(survivor: Pod): Promise<void> {
  await kill([survivor])
  await conclave(survivor.volume, 'check')
  await conclave(survivor.volume, 'backup', '/backups/stopped.backup')
  assert.ok(!readdirSync(survivor.volume).includes('.snapshot-copy'))
  const restored = newVolume(scratch)
  await conclave(restored, 'restore', '/backups/stopped.backup')
  await conclave(restored, 'recover')
  await expectWrites(await start([restored, ...emptyVolumes(2)]))
  say(`conclave check, backup, restore and recover work on stopped directories: counter ${count}`)
}

try {
  await recoversAutomatically(await deploy(onSharedStorage))
  await restoresStopped(await recoversRunning(await deploy()))
} catch (error) {
  for (const { text } of containers) console.log(`--- a container\n${text}`)
  throw error
} finally {
  await Promise.all(containers.map((one) => one.stop('SIGKILL')))
  rmSync(scratch, { recursive: true })
}
