/**
 * The events of a service's ordinary life. Each yields what it waits for: a time, or a condition. If a replica is killed meanwhile, the
 * event is abandoned, so that no further failure follows. Its `finally` blocks then end the faults that it has begun.
 */
import type { Pod } from '../recovery/service.ts'
import type { Life } from './life.ts'

type Wait = number | (() => boolean)
export type Steps = AsyncGenerator<Wait, void>

export const events = {
  'a rollout': rollOut,
  'a bad release': releaseBadly,
  'a stall': stall,
  'a stall in bursts': stallInBursts,
  scaling: scale,
  'a script': runScript,
  'a new password': changePassword,
  'a new password and a restart of the storage': lockOut,
  'the loss of access to the storage': blockOne,
  'a restart of the storage': restartStorage,
  'a failover of the storage': failOver,
}

async function* addReady({ service }: Life): AsyncGenerator<Wait, Pod> {
  const pod = await service.add()
  yield () => pod.replica.isReady
  return pod
}

function* retire(life: Life, pod: Pod): Generator<Wait> {
  life.retire(pod)
  yield () => !pod.replica.isRunning
}

async function* rollOut(life: Life): Steps {
  for (const old of life.service.running) {
    yield* addReady(life)
    // The readiness probe of the platform.
    yield life.world.random.integer(0, 5_000)
    yield* retire(life, old)
  }
}

/** A replica of a new version joins, and is killed for lack of memory. The platform may try again. */
async function* releaseBadly(life: Life): Steps {
  const { world } = life
  for (let count = world.pick([1, 1, 2]); count > 0; count -= 1) {
    const pod = yield* addReady(life)
    yield world.random.integer(500, 8_000)
    life.crash(pod)
    yield world.random.integer(5_000, 10_000)
  }
}

function* freeze(life: Life, pod: Pod, forMs: number): Generator<Wait> {
  life.world.note(`port ${pod.port} stalls for ${forMs} ms`)
  life.suspect = pod
  pod.replica.pause()
  try {
    life.judge.onStalled(pod, forMs)
    yield forMs
  } finally {
    if (pod.replica.isPaused) pod.replica.resume()
  }
}

/** A process that is still starved makes one request sooner than it completes the handshakes of its links. */
function* wakeSlowly(life: Life, pod: Pod, forMs: number): Generator<Wait> {
  life.deployment.cutOff([pod])
  try {
    life.judge.onStalled(pod, forMs)
    yield forMs
  } finally {
    life.world.heal()
  }
}

async function* stall(life: Life): Steps {
  const { world, service } = life
  const pod = world.pick(service.running)
  yield* freeze(life, pod, world.random.integer(300, 3_000))
  if (world.pick([true, false])) yield* wakeSlowly(life, pod, world.random.integer(300, 900))
}

/** As a process does that is near its limit of memory. */
async function* stallInBursts(life: Life): Steps {
  const { world, service } = life
  const pod = world.pick(service.running)
  yield* freeze(life, pod, world.random.integer(800, 2_200))
  for (let count = world.random.integer(1, 3); count > 0; count -= 1) {
    yield world.pick([5, 30, 150])
    yield* freeze(life, pod, world.random.integer(100, 400))
  }
}

async function* scale(life: Life): Steps {
  const { world, service } = life
  life.replicaCount = world.pick([2, 2, 2, 3, 4].filter((one) => one !== life.replicaCount))
  while (service.running.length < life.replicaCount) yield* addReady(life)
  for (const pod of world.shuffled(service.running).slice(life.replicaCount))
    yield* retire(life, pod)
}

/** It joins as a replica, and ends in order, or by Ctrl-C. */
async function* runScript(life: Life): Steps {
  const { world } = life
  const pod = yield* addReady(life)
  yield world.random.integer(200, 15_000)
  if (world.pick([true, false, false])) yield* retire(life, pod)
  else life.crash(pod)
}

/** The old password stops working before the rollout that brings the new one. */
async function* changePassword(life: Life): Steps {
  life.logins.changePassword()
  life.judge.onStorageFailed('for all')
  yield life.world.random.integer(10_000, 50_000)
  yield* rollOut(life)
}

async function* lockOut(life: Life): Steps {
  life.logins.changePassword()
  yield* restartStorage(life)
  life.judge.onStorageFailed('for all')
  yield life.world.random.integer(1_000, 30_000)
  yield* rollOut(life)
}

async function* blockOne(life: Life): Steps {
  const { world, service, logins, judge } = life
  const pod = world.pick(service.running)
  world.note(`port ${pod.port} loses the storage`)
  logins.blocked.set(pod, world.pick(['hangs', 'read-only'] as const))
  try {
    judge.onStorageFailed(pod.replica === world.leader ? 'for all' : 'for a follower')
    yield world.random.integer(20_000, 90_000)
  } finally {
    logins.blocked.clear()
    judge.onStorageBack()
  }
}

function* interrupt(life: Life, outage: 'refuses' | 'hangs', forMs: number): Generator<Wait> {
  const { world, deployment, logins, judge } = life
  world.note(`the storage ${outage} for ${forMs} ms`)
  logins.outage = outage
  logins.breakConnections()
  try {
    judge.onStorageFailed('for all')
    yield forMs
  } finally {
    if (deployment.bucket.database) deployment.goBack()
    logins.outage = undefined
    judge.onStorageBack(outage)
  }
}

async function* restartStorage(life: Life): Steps {
  yield* interrupt(life, 'refuses', life.world.random.integer(300, 10_000))
}

async function* failOver(life: Life): Steps {
  const { world } = life
  yield* interrupt(life, world.pick(['refuses', 'hangs']), world.random.integer(10_000, 35_000))
}
