/**
 * The rows of a tail stand in *lines*, which are refilled separately: one for each priority and group. Jobs with keys have further
 * lines, its *stripes*, so that one key with a long backlog holds up only a part of the others.
 */
import { Buffer } from 'node:buffer'
import { hashOfName } from '../../support/encoding/name-hash.ts'
import type { JobTerms } from './job-batch.ts'

const stripeCount = 8
const priorityLength = 8

/** Returns the name of a job's line. The names sort by priority, the most urgent first. */
export function lineOf(priority: number, { group = '', key }: JobTerms): string {
  const rank = (priority + 2 ** 31).toString(16).padStart(priorityLength, '0')
  const stripe = key === undefined ? 0 : 1 + ((hashOfName(key) >>> 8) % stripeCount)
  return `${rank}${Buffer.from(group).toString('hex')}-${stripe}`
}

export function groupOfLine(line: string): string | undefined {
  return Buffer.from(line.slice(priorityLength, line.indexOf('-')), 'hex').toString() || undefined
}

export function isMoreUrgent(line: string, other: string): boolean {
  return line.slice(0, priorityLength) < other.slice(0, priorityLength)
}
