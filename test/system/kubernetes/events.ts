/** What happens to the Deployment, and how the manual says that it ends. Each event begins and ends with three ready pods. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { documented, kubectl } from './commands.ts'
import { api } from './control-plane.ts'
import type { PodWorker } from './pod-worker.ts'
import { eventually } from './shell.ts'
import { Workload } from './workload.ts'

export interface Event {
  /**
   * The same ensemble continues, the bucket is restored without a loss, a survivor's data is recovered, the data stays in
   * any way, or the replicas bootstrap without data.
   */
  readonly ending: 'continues' | 'restores' | 'recovers' | 'keeps its data' | 'bootstraps'
  readonly cause: (shop: Workload) => Promise<unknown>
  /** The Deployment keeps its bucket, so these events come last. */
  readonly needsBucket?: true
}

export const events: Readonly<Record<string, Event>> = {
  rollouts: { ending: 'continues', cause: rollTenTimes },
  drain: { ending: 'continues', cause: drain },
  scaling: { ending: 'continues', cause: scale },
  // A new pod that catches up at the last moment gets no vote any more, and is recovered.
  'all-pods-deleted': {
    ending: 'keeps its data',
    cause: () => kubectl('delete pods --selector app=shop'),
  },
  'broken-image': { ending: 'continues', cause: rollOutBrokenImage },
  'crash-loops': { ending: 'continues', cause: repairCrashLoops },
  'two-nodes-deleted': { ending: 'recovers', cause: deleteTwoNodes },
  'two-nodes-dead': { ending: 'recovers', cause: (shop) => removeDeadPods(shop, 2) },
  'manual-recovery': { ending: 'recovers', cause: recoverByHand },
  'strict-liveness': { ending: 'recovers', cause: loseNodesUnderStrictProbe },
  'all-nodes-dead': { ending: 'bootstraps', cause: (shop) => removeDeadPods(shop, 3) },
  'bootstrap-off': { ending: 'bootstraps', cause: recreateWithoutBootstrap },
  'unready-hidden': { ending: 'bootstraps', cause: hideUnreadyPods },
  'stateful-set': { ending: 'continues', cause: rollStatefulSet },
  'bucket-recreate': { ending: 'restores', cause: recreate, needsBucket: true },
  'bucket-scale-to-zero': { ending: 'restores', cause: scaleToZeroAndBack, needsBucket: true },
  'bucket-crash-loops': { ending: 'restores', cause: rollOverCrashLoops, needsBucket: true },
  'bucket-killed-loops': { ending: 'keeps its data', cause: rollOverKilled, needsBucket: true },
  'bucket-single': { ending: 'keeps its data', cause: runSingleReplica, needsBucket: true },
}

const broken = 'conclave:broken'
const isLooping = ({ startCount, isReady }: PodWorker): boolean => startCount > 1 && !isReady

function patch(path: string, value: unknown): Promise<string> {
  const change = JSON.stringify([{ op: 'replace', path, value }])
  return kubectl(`patch deployment/shop --type json --patch '${change}'`)
}

async function rollTenTimes(shop: Workload): Promise<void> {
  for (let count = 0; count < 10; count += 1) await shop.roll()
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

async function scale(shop: Workload): Promise<void> {
  for (const count of [5, 2, 1, 3]) {
    await kubectl(`scale deployment/shop --replicas ${count}`)
    await shop.settle(count)
  }
}

async function scaleToZeroAndBack(shop: Workload): Promise<void> {
  await kubectl('scale deployment/shop --replicas 0')
  await shop.settle(0)
  await kubectl('scale deployment/shop --replicas 3')
}

async function rollOutBrokenImage(shop: Workload): Promise<void> {
  await kubectl(`set image deployment/shop shop=${broken}`)
  await eventually('the new pod crashes', () => shop.pods.some(isLooping))
  assert.equal(shop.pods.filter(({ isReady }) => isReady).length, 3)
  await documented('rollout undo')
}

/** All containers crash. That blocks no drain, and a repair in place keeps the data. */
async function repairCrashLoops(shop: Workload): Promise<void> {
  if (shop.nodeCount < 3) await shop.roll()
  await documented('set image pods', broken)
  await eventually('all pods crash', () => shop.pods.every(isLooping))
  const { node } = shop.pods[0]!
  await documented('drain', node)
  await documented('uncordon', node)
  await shop.says(/If that replica crashes at every start, repair it in place/)
  const image = /image: (\S+)/.exec(readFileSync('deployment.yaml', 'utf8'))?.[1]
  await documented('set image pods', image)
}

/** Returns the pods that were on the lost nodes. */
async function loseNodes(shop: Workload, count: number): Promise<readonly PodWorker[]> {
  if (shop.nodeCount < 3) await shop.roll()
  const lost = shop.pods.slice(0, count)
  await shop.nodes.replace(lost.map(({ node }) => node))
  return lost
}

function deleteNodesOf(pods: readonly PodWorker[]): Promise<string> {
  return kubectl(`delete nodes ${pods.map(({ node }) => node).join(' ')}`)
}

async function deleteTwoNodes(shop: Workload): Promise<void> {
  await deleteNodesOf(await loseNodes(shop, 2))
}

async function untilBlockedByDeadPods(shop: Workload): Promise<void> {
  await eventually('the pods are replaced', () => shop.pods.length === 3)
  await shop.says(/If its machine is dead, remove that replica/)
}

async function removeDeadPods(shop: Workload, count: number): Promise<void> {
  const lost = await loseNodes(shop, count)
  await untilBlockedByDeadPods(shop)
  for (const { name } of lost) await documented('delete pod', name)
  await shop.settle()
  await deleteNodesOf(lost)
}

async function recoverByHand(shop: Workload): Promise<void> {
  const lost = await loseNodes(shop, 2)
  const survivor = shop.pods[0]!
  await untilBlockedByDeadPods(shop)
  assert.match(await documented('exec', survivor.name), /is now the seed/)
  await shop.settle()
  for (const { name } of lost) await documented('delete pod', name)
  await deleteNodesOf(lost)
}

/** The liveness probe needs a quorum, like that of a service which listens only after `join`. */
async function loseNodesUnderStrictProbe(shop: Workload): Promise<void> {
  const path = '/spec/template/spec/containers/0/livenessProbe/httpGet/path'
  await patch(path, '/readyz')
  await shop.settle()
  await deleteTwoNodes(shop)
  await shop.settle()
  assert.ok(
    shop.pods.some(({ startCount }) => startCount > 1),
    'the probe has restarted a pod',
  )
  await patch(path, '/livez')
}

async function recreateWithoutBootstrap(shop: Workload): Promise<void> {
  await patch('/spec/strategy', { type: 'Recreate' })
  await kubectl(
    "set env deployment/shop 'ENSEMBLE=dns://shop-peers:7000?volumes=false&bootstrap=false'",
  )
  await shop.says(/no ensemble answers, and bootstrap is false/)
  await documented('set env')
  await shop.settle()
  await patch('/spec/strategy', { type: 'RollingUpdate' })
}

async function hideUnreadyPods(shop: Workload): Promise<void> {
  const spec = { publishNotReadyAddresses: false }
  await api('PATCH', 'namespaces/default/services/shop-peers', { spec })
  await scaleToZeroAndBack(shop)
  await shop.says(/or has records only for ready replicas|let discovery also return/)
  await documented('patch service')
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
 * All containers stop cleanly, then crash at every start, and stay in DNS. The rollout of the repair adds one pod, and
 * waits until it is ready.
 */
async function rollOverCrashLoops(shop: Workload): Promise<void> {
  await documented('set image pods', broken)
  await eventually('all pods crash', () => shop.pods.every(isLooping))
  await documented('rollout restart')
}

/** The same without the clean stop, so the head stays open and the new pod holds first. */
async function rollOverKilled(shop: Workload): Promise<void> {
  // A stopped init process forwards no SIGTERM, so each container is killed after its grace period.
  for (const { sandbox } of shop.pods) sandbox.signal('SIGSTOP')
  await rollOverCrashLoops(shop)
  await shop.says(/is restored from the shared storage in/)
}

/** One replica takes over the bucket of the three, is updated, loses its node, and hands the bucket back. */
async function runSingleReplica(shop: Workload): Promise<void> {
  const deploy = async (manifest: string, count: number): Promise<void> => {
    await kubectl('delete deployment/shop --cascade=foreground')
    await documented(`apply --filename ${manifest}`)
    await shop.settle(count)
  }
  await deploy('single.yaml', 1)
  await shop.conclave('create', '/alone', 'yes')
  await documented('rollout restart')
  await shop.settle(1)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
  const lost = shop.pods
  await shop.nodes.replace(lost.map(({ node }) => node))
  await deleteNodesOf(lost)
  await shop.settle(1)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
  await deploy('deployment.yaml', 3)
  assert.equal(await shop.conclave('get', '/alone'), 'yes')
}
