/** The format of the messages that the processes of a limiter exchange over the relay. */
import { isDelta, type Delta } from '../counting/messages.ts'

/** A request to take `cost` of a key. Its Lamport time orders it among the asks of all processes, and names it. */
export type Ask = [time: number, name: string, limit: number, perMs: number, cost: number]

/** What a process has done since its last batch. */
export interface Batch {
  readonly deltas: Delta[]
  readonly asks: Ask[]
  /** The times of the asks that it has decided. Their takes are among the deltas. */
  readonly decided: number[]
}

/** Brings one process up to the sender's latest batch. */
export interface CatchUp {
  readonly to: string
  /** The deltas of the batches that it lacks. For a newcomer, one part has all that the sender has not logged. */
  readonly parts: [number: number, ageMs: number, deltas: Delta[]][]
  /** All open asks of the sender. */
  readonly asks: Ask[]
  /** Only for a newcomer: the sender's last message in the topic. */
  readonly logged?: Logged
  /** Only for a newcomer. */
  readonly relayed?: Relayed
}

/** The takes that other processes have sent to the sender, and have not logged. */
export interface Relayed {
  /** Those processes, unless they have said goodbye. */
  readonly from: string[]
  readonly deltas: Delta[]
}

/** The number of a process's last message in the topic, and whether that may still be on its way. */
export type Logged = [number: number, isInFlight: boolean]

export interface Message {
  readonly from: string
  /** The number of the sender's latest batch. */
  readonly number: number
  /** Its Lamport time. */
  readonly time: number
  /** Confirms the batches of each other process, up to a number. */
  readonly has: [id: string, number: number][]
  readonly batch?: Batch
  readonly catchUp?: CatchUp
  /** Asks all processes for what `has` lacks. */
  readonly wants?: true
  readonly leaves?: true
}

/** Validates a message: any process of the app can publish to the channel. */
export function isMessage(value: unknown): value is Message {
  const { from, number, time, has, batch, catchUp } = Object(value) as Partial<Message>
  const isWhole = typeof from === 'string' && [number, time].every(Number.isSafeInteger)
  return (
    isWhole &&
    isListOf(has, Array.isArray) &&
    (batch === undefined || isBatch(Object(batch) as Batch)) &&
    (catchUp === undefined || isCatchUp(Object(catchUp) as CatchUp))
  )
}

function isBatch({ deltas, asks, decided }: Batch): boolean {
  return isListOf(deltas, isDelta) && isListOf(asks, isAsk) && Array.isArray(decided)
}

function isCatchUp({ parts, asks, logged = [0, false], relayed }: CatchUp): boolean {
  const { from, deltas } = Object(relayed ?? { from: [], deltas: [] }) as Relayed
  if (!Array.isArray(from) || !isListOf(deltas, isDelta)) return false
  const isPart = (part: unknown): boolean => Array.isArray(part) && isListOf(part[2], isDelta)
  return isListOf(parts, isPart) && isListOf(asks, isAsk) && Array.isArray(logged)
}

function isAsk(value: unknown): boolean {
  if (!Array.isArray(value)) return false
  const [time, name, limit, perMs, cost] = value as unknown[]
  return typeof name === 'string' && [time, limit, perMs, cost].every(Number.isSafeInteger)
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(list) && list.every(isItem)
}
