/** What an operator does to the manifests of the manual. None of it loses data. Each event begins and ends with three ready pods. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { createBackupSecret } from './bucket.ts'
import { documented, kubectl } from './commands.ts'
import { api } from './control-plane.ts'
import type { PodWorker } from './pod-worker.ts'
import { eventually } from './shell.ts'
import { Workload } from './workload.ts'

export interface Event {
  readonly cause: (shop: Workload) => Promise<unknown>
  /** A job whose pod is killed may run again. */
  readonly isCrash?: true
}

export const events: Readonly<Record<string, Event>> = {
  drain: { cause: drain },
  'all-pods-deleted': { cause: () => kubectl('delete pods --selector app=shop') },
  'broken-image': { cause: rollOutBrokenImage },
  'stateful-set': { cause: rollStatefulSet },
  recreate: { cause: recreate },
  'crash-loops': { cause: rollOverCrashLoops },
  'killed-loops': { cause: rollOverKilled, isCrash: true },
  single: { cause: runSingleReplica, isCrash: true },
}

const broken = 'conclave:broken'
const isLooping = ({ startCount, isReady }: PodWorker): boolean => startCount > 1 && !isReady

function patch(path: string, value: unknown): Promise<string> {
  const change = JSON.stringify([{ op: 'replace', path, value }])
  return kubectl(`patch deployment/shop --type json --patch '${change}'`)
}

async function drain(shop: Workload): Promise<void> {
  const { node } = shop.pods[0]!
  await documented('drain', node)
  await shop.settle()
  await documented('uncordon', node)
  await documented('rollout restart')
  await shop.settle()
  assert.equal(shop.nodeCount, 3)
}

async function rollOutBrokenImage(shop: Workload): Promise<void> {
  await kubectl(`set image deployment/shop shop=${broken}`)
  await eventually('the new pod crashes', () => shop.pods.some(isLooping))
  assert.equal(shop.pods.filter(({ isReady }) => isReady).length, 3)
  await kubectl('rollout undo deployment/shop')
}

async function rollStatefulSet({ nodes }: Workload): Promise<void> {
  const peers = new Workload(nodes, 'statefulset', 'conclave', 'admin')
  for (const name of ['first', 'second', 'third']) {
    const size = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] }
    const spec = { ...size, hostPath: { path: `/${name}` } }
    await api('POST', 'persistentvolumes', { metadata: { name }, spec })
  }
  const login = 'org.apache.zookeeper.server.auth.DigestLoginModule required'
  writeFileSync('jaas.conf', `Server { ${login} user_test="${crypto.randomUUID()}"; };\n`)
  await documented('create secret generic conclave')
  await documented('apply --filename stateful-set.yaml')
  await peers.settle()
  await peers.conclave('create', '/kept', 'yes')
  await peers.roll()
  assert.equal(await peers.conclave('get', '/kept'), 'yes')
}

async function recreate(shop: Workload): Promise<void> {
  await patch('/spec/strategy', { type: 'Recreate' })
  await shop.roll()
  await patch('/spec/strategy', { type: 'RollingUpdate' })
}

/**
 * All containers stop cleanly, and then crash at every start. The rollout of the repair adds one pod, and
 * waits until it is ready.
 */
async function rollOverCrashLoops(shop: Workload): Promise<void> {
  await kubectl(`set image pods --selector app=shop shop=${broken}`)
  await eventually('all pods crash', () => shop.pods.every(isLooping))
  await documented('rollout restart')
}

/** The same without the clean stop, so the head stays open and the new pod holds first. */
async function rollOverKilled(shop: Workload): Promise<void> {
  // A stopped init process forwards no SIGTERM, so each container is killed after its grace period.
  for (const { sandbox } of shop.pods) sandbox.signal('SIGSTOP')
  await rollOverCrashLoops(shop)
}

/** One replica takes over the bucket of the three, is updated, loses its node, and hands the bucket back. */
async function runSingleReplica(shop: Workload): Promise<void> {
  const deploy = async (manifest: string, count: number): Promise<void> => {
    await kubectl('delete deployment/shop --cascade=foreground')
    await documented(`apply --filename ${manifest}`)
    await shop.settle(count)
  }
  await createBackupSecret()
  await deploy('single.yaml', 1)
  await shop.conclave('create', '/alone', 'yes')
  await documented('rollout restart')
  await shop.settle(1)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
  const lost = shop.pods
  await shop.nodes.replace(lost.map(({ node }) => node))
  await kubectl(`delete nodes ${lost.map(({ node }) => node).join(' ')}`)
  await shop.settle(1)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
  await deploy('kubernetes.yaml', 3)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
}
