/**
 * Frames for the port of ZooKeeper's clients: recorded ones of real clients
 * (packages/zookeeper/test/traffic), every request with arbitrary values, and changed versions of
 * both.
 */
import * as fc from 'fast-check'
import { readFileSync } from 'node:fs'
import { JuteWriter, opcodes, writeRequestHeader } from '@conclave/zookeeper'
import { recordKinds } from '../../../packages/zookeeper/test/arbitrary-records.ts'
import type { Random } from '../faults/random.ts'
import { mutate } from './mutate.ts'

const arbitraryPerKind = 150
const clients = ['java', 'kazoo', 'node']
const headerBytes = 8
const rarely = 0.01
/** Requests that end the connection, or that are refused together with it. */
const lastOpcodes: readonly number[] = [
  opcodes.check,
  opcodes.auth,
  opcodes.sasl,
  opcodes.closeSession,
]
const handshakeBytes = [44, 45]

/** Payloads without their length prefix. */
export interface ClientCorpus {
  readonly requests: readonly Buffer[]
  readonly greetings: readonly Buffer[]
}

export async function clientCorpus(seed: number): Promise<ClientCorpus> {
  const recorded = clients.flatMap((client) => recordedFrames(client))
  const isGreeting = ({ length }: Buffer): boolean => handshakeBytes.includes(length)
  return {
    greetings: recorded.filter(isGreeting),
    requests: [...recorded.filter((one) => !isGreeting(one)), ...(await arbitraryRequests(seed))],
  }
}

function recordedFrames(client: string): Buffer[] {
  const folder = new URL('../../../packages/zookeeper/test/traffic/', import.meta.url)
  const lines = readFileSync(new URL(`${client}.txt`, folder), 'utf8')
    .trim()
    .split('\n')
  return lines
    .map((line) => line.split(' '))
    .filter(([, side]) => side === 'client')
    .map(([, , hex = '']) => Buffer.from(hex, 'hex'))
}

async function arbitraryRequests(seed: number): Promise<Buffer[]> {
  const byName = new Map<string, number>(Object.entries(opcodes))
  const kinds = recordKinds.map(async ({ name, any, write }) => {
    const opcode = byName.get(name)
    if (opcode === undefined) return []
    const values = await fc.sample(any, { seed, numRuns: arbitraryPerKind })
    return values.map((value, index) => {
      const writer = new JuteWriter()
      writer.begin()
      writeRequestHeader(writer, index + 1, opcode)
      write(writer, value)
      writer.end()
      return Buffer.from(writer.take().subarray(4))
    })
  })
  return (await Promise.all(kinds)).flat()
}

/**
 * Draws a payload, usually a changed one. One that ends the connection is rare, because nothing
 * after it would be read.
 */
export function clientFrame(random: Random, { requests }: ClientCorpus): Buffer {
  let payload = random.pick(requests)
  while (isLast(payload) && !random.chance(rarely)) payload = random.pick(requests)
  if (random.chance(0.2)) return payload
  if (random.chance(rarely)) return mutate(random, payload, requests)
  const header = payload.subarray(0, headerBytes)
  return Buffer.concat([header, mutate(random, payload.subarray(headerBytes), requests)])
}

function isLast(payload: Buffer): boolean {
  return payload.length < headerBytes || lastOpcodes.includes(payload.readInt32BE(4))
}

/** Returns the payload with a length prefix, which may be wrong. */
export function framed(payload: Buffer, length = payload.length): Buffer {
  const frame = Buffer.alloc(4 + payload.length)
  frame.writeInt32BE(length)
  payload.copy(frame, 4)
  return frame
}
