/** What happens to the Deployment of kubernetes.yaml. No event repairs anything: the replicas must continue by themselves. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import type { INode, IPod } from 'kubernetes-models/v1'
import { kubectl } from '../commands.ts'
import { api } from '../control-plane.ts'
import { eventually } from '../shell.ts'
import { Workload } from '../workload.ts'

export interface Event {
  /** How many ready pods it begins and ends with. */
  readonly replicas: number
  readonly cause: (shop: Workload) => Promise<unknown>
  readonly isCrash?: true
}

export const events: Readonly<Record<string, Event>> = {
  'rollouts-of-1': { replicas: 1, cause: rollTwice },
  'scaling-1-5-1': { replicas: 1, cause: (shop) => scale(shop, 5, 1) },
  'scaling-1-0-1': { replicas: 1, cause: (shop) => scale(shop, 0, 1) },
  'rollouts-of-2': { replicas: 2, cause: rollTwice },
  'forced-deletes-of-2': { replicas: 2, cause: deleteEitherByForce },
  'rollouts-of-3': { replicas: 3, cause: rollTwice },
  'blue-green': { replicas: 3, cause: switchToGreenAndBack },
  'two-nodes-not-ready': { replicas: 3, cause: (shop) => loseNodes(shop, 2), isCrash: true },
  'all-nodes-not-ready': { replicas: 3, cause: (shop) => loseNodes(shop, 3), isCrash: true },
}

export async function scale(shop: Workload, ...counts: number[]): Promise<void> {
  for (const count of counts) {
    await kubectl(`scale deployment/shop --replicas ${count}`)
    await shop.settle(count)
  }
}

async function rollTwice(shop: Workload): Promise<void> {
  const { length } = shop.pods
  for (let count = 0; count < 2; count += 1) {
    await kubectl('rollout restart deployment/shop')
    await shop.settle(length)
  }
}

/** Deletes the leader of a pair, and then the follower of the next pair. That is no crash for judge.ts: nothing may fail. */
async function deleteEitherByForce(shop: Workload): Promise<void> {
  for (const isLeader of [1, 0]) {
    const victim = shop.pods[(await shop.metric('conclave_peer_leader')).indexOf(isLeader)]!
    await kubectl(`delete pod ${victim.name} --force --grace-period=0`)
    await eventually('the pod is killed', () => victim.isGone)
    await shop.settle(2)
  }
}

/** A second Deployment shares only the secret. The first is deleted as soon as the second is ready. */
async function switchToGreenAndBack(shop: Workload): Promise<void> {
  const blue = readFileSync('kubernetes.yaml', 'utf8')
  writeFileSync('green.yaml', blue.replaceAll(/\b(name|app): shop(?!-)/g, '$1: green'))
  await kubectl('apply --filename green.yaml')
  await kubectl('rollout status deployment/green')
  await kubectl('delete --filename kubernetes.yaml --cascade=foreground')
  await new Workload(shop.nodes, 'deployment', 'green', 'probes', true).settle()
  await kubectl('apply --filename kubernetes.yaml')
  await kubectl('rollout status deployment/shop')
  await kubectl('delete --filename green.yaml --cascade=foreground')
  await shop.settle()
}

async function loseNodes(shop: Workload, count: number): Promise<void> {
  if (shop.nodeCount < 3) await shop.roll()
  const lost = shop.pods.slice(0, count)
  // Kubernetes evicts no pods once 55% of a small cluster's nodes are NotReady, and those of earlier events stay.
  await shop.nodes.add()
  await shop.nodes.replace(lost.map(({ node }) => node))
  await shop.settle()
  for (const { name, node } of lost) {
    const { status } = await api<INode>('GET', `nodes/${node}`)
    const ready = status?.conditions?.find(({ type }) => type === 'Ready')
    assert.equal(ready?.status, 'Unknown', 'the node is still NotReady')
    const pod = await api<IPod>('GET', `namespaces/default/pods/${name}`)
    assert.equal(pod.status?.phase, 'Running', 'its pod was never removed')
  }
}
