/** F1 in the core: a link counts only while its number is bound to its directory. The handshake is the first defence. */
import {
  defaultLimits,
  defaultTiming,
  PeerCore,
  Replica,
  ReplicaBuilder,
  zeroZxid,
  type Configuration,
  type Effect,
  type Event,
} from '@conclave/core/internal'
import { MemoryStore, pageCodec } from '@conclave/storage'
import { expect, test } from 'vitest'

const [own, second, former, present] = ['a', 'b', 'c', 'd'].map((digit) => digit.repeat(32)) as [
  string,
  string,
  string,
  string,
]

function configurationOf(version: number, third: string): Configuration {
  const members = [own, second, third].map((directoryId, index) => ({
    id: index + 1,
    role: 'voter' as const,
    directoryId,
  }))
  return { ensembleId: 7, version, members, cause: 'test' }
}

/** Returns the steps of the looking peer 1, which has its number. */
async function lookingPeer(
  configuration: Configuration,
): Promise<(...events: Event[]) => readonly Effect[]> {
  const replicas = { sinkFactory: () => new ReplicaBuilder(), emptyReplica: () => Replica.empty() }
  const store = new MemoryStore({ ...replicas, endOf: (replica) => replica.end })
  const ignore = (): void => undefined
  const { recovered } = await store.open({ onSynced: ignore, onFailed: ignore, onPurged: ignore })
  const policy = {
    voters: 3,
    founderCount: 3,
    name: undefined,
    isListFixed: false,
    isSuperseded: false,
    address: undefined,
    zone: undefined,
    replaceAfterMs: 15_000,
    maxId: 255,
  }
  const formation = { ...policy, directoryId: own, listedId: 0, hasSeenData: false, mayBind: true }
  const options = {
    id: 0,
    members: [],
    seed: 1,
    codec: pageCodec,
    limits: defaultLimits,
    timing: defaultTiming,
    formation,
  }
  const core = new PeerCore(options, { ...recovered, configuration, ensembleId: 7 })
  const step = (...events: Event[]): readonly Effect[] =>
    core.step([{ type: 'tick', nowMs: 1, wallMs: 1, appAliveMs: 1 }, ...events])
  step()
  return step
}

function voteOf(from: number, configuration: Configuration): Event {
  const vote = { leader: 1, epoch: 0, last: zeroZxid }
  const flags = { established: false, leadingEpoch: 0, empty: true, votes: true, asks: false }
  const message = {
    type: 'notification',
    role: 'looking',
    round: 1,
    vote,
    ...flags,
    configuration,
  } as const
  return { type: 'message-received', from, message }
}

const dropped = (effects: readonly Effect[]): number[] =>
  effects.flatMap((effect) => (effect.type === 'disconnect' ? [effect.peer] : []))

test('F1: a link under a number of another directory is broken at once', async () => {
  const step = await lookingPeer(configurationOf(9, present))

  expect(dropped(step({ type: 'link-up', peer: 3, directoryId: former }))).toEqual([3])
  expect(dropped(step({ type: 'link-up', peer: 3 }))).toEqual([3])
  expect(dropped(step({ type: 'link-up', peer: 3, directoryId: present }))).toEqual([])
})

test('F1: an open link is broken when a newer configuration binds its number to another directory', async () => {
  const step = await lookingPeer(configurationOf(2, former))
  step(
    { type: 'link-up', peer: 2, directoryId: second },
    { type: 'link-up', peer: 3, directoryId: former },
  )

  expect(dropped(step(voteOf(2, configurationOf(9, present))))).toEqual([3])
})
