/**
 * The *rules* of a group: its own limits, and its pause. They need format 3.
 *
 *     jobs/rules            the number of the last change
 *     jobs/rules/fence-12   each change replaces it with the next, and each claim in a group checks it
 *     jobs/rules-7/NAME     the rules of a group in lane 7
 *
 * Like the lanes, they are below `jobs`. So a worker that has seen the current fence knows all rules, and all earlier claims.
 */
import { nameOf } from '../../table/layout.ts'
import { laneCount, laneOf } from './lanes.ts'
import type { QueueGroupLimits } from './settings.ts'
import { format, parseStored } from './stored-json.ts'

export const rulesName = 'rules'
/** What the rules of a group count against `maxBytes`. */
export const rulesBytes = 600

export interface GroupRules {
  /** They replace `perGroup`. */
  readonly limits?: QueueGroupLimits | undefined
  readonly isPaused?: true | undefined
}

/** The names that follow are paths below `jobs`. */
export function rulesFolders(): string[] {
  return Array.from({ length: laneCount }, (_, lane) => `${rulesName}-${lane}`)
}

export function rulesFenceName(number: number): string {
  return `${rulesName}/fence-${number}`
}

export function groupRulesName(group: string): string {
  return `${rulesName}-${laneOf(group)}/${nameOf(group)}`
}

export function isGroupRulesName(name: string): boolean {
  return /^rules-\d+\//.test(name)
}

/** Returns the number of the fence that a name or a path ends with, if any. */
export function parseRulesFence(name: string): number | undefined {
  const [, number] = /(?:^|\/)rules\/fence-(\d+)$/.exec(name) ?? []
  return number === undefined ? undefined : Number(number)
}

/** Returns `undefined` for a group that needs no znode. */
export function formatRules(group: string, { limits, isPaused }: GroupRules): string | undefined {
  return (limits ?? isPaused) === undefined
    ? undefined
    : JSON.stringify({ format, group, limits, isPaused })
}

/** Throws like `parseStored`. */
export function parseRules(data: Uint8Array, path: string): [group: string, rules: GroupRules] {
  const { group, limits, isPaused } = parseStored(data, path) as GroupRules & { group: string }
  return [group, { limits, isPaused }]
}
