/** A message of a channel is an ordinary message of a topic: the pair `[channel, message]`. */
import { Buffer } from 'node:buffer'
import { isBytes } from '@conclave/core/internal'
import { unpackValue } from '../support/encoding/message-pack.ts'

export type Envelope = readonly [channel: string | Uint8Array, message: unknown]

/** A name with a leading byte order mark or a lone surrogate travels as bytes, which every release reads unchanged. */
const fragile = /^\ufeff|\p{Surrogate}/u

export function envelopeOf(channel: string, message: unknown): Envelope {
  return [fragile.test(channel) ? Buffer.from(channel, 'utf16le') : channel, message]
}

/** Decodes the message of an encoded envelope. */
export function messageIn(bytes: Uint8Array): unknown {
  return (unpackValue(bytes) as Envelope)[1]
}

/** Returns the channel of a topic's message, or `undefined` if that is no envelope. */
export function channelOf(envelope: unknown): string | undefined {
  const channel: unknown = Array.isArray(envelope) ? envelope[0] : undefined
  if (typeof channel === 'string') return channel
  return isBytes(channel) ? Buffer.from(channel).toString('utf16le') : undefined
}
