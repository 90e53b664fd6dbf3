/**
 * The keys of a chain's objects. They say all that is needed to find the objects in order, so a chain stays usable after
 * the head has moved on.
 *
 *   chains/TIME-gGENERATION-RANDOM/snapshot-ZXID-NUMBER[-last].gz   a part of a backup file, up to ZXID
 *   chains/TIME-gGENERATION-RANDOM/log-AFTER-LAST-TIME.gz           a run: pages, each after its length as a u32
 *
 * The parts of a snapshot are gzip members, so their concatenation is the compressed backup file.
 */
import type { Zxid } from '@conclave/core/internal'
import type { StoredObject } from './object-store.ts'

export const chainsFolder = 'chains/'

export interface Run extends StoredObject {
  readonly after: Zxid
  readonly last: Zxid
  /** When it was uploaded. */
  readonly atMs: number
}

/** What the name of a chain's folder says. */
export interface ChainName {
  readonly id: string
  readonly generation: number
  /** When its snapshot was taken. */
  readonly fromMs: number
}

/** The objects of one chain. */
export interface StoredChain extends ChainName {
  /** The parts of the snapshot in their order, and its zxid; `null` if one is missing. */
  readonly snapshot: { readonly parts: readonly StoredObject[]; readonly last: Zxid } | null
  /** Sorted by `last`. A deposed leader can have left runs that overlap with others. */
  readonly runs: readonly Run[]
  readonly objects: readonly StoredObject[]
}

const idForm = /^(\d{8}T\d{9}Z)-g(\d+)-[\da-f]{8}$/
const partForm = /^snapshot-([\da-f]{14})-(\d{6})(-last)?\.gz$/
const runForm = /^log-([\da-f]{14})-([\da-f]{14})-(\d{8}T\d{9}Z)\.gz$/

const hex = (value: number, count: number): string => value.toString(16).padStart(count, '0')
const zxidOf = (text = ''): Zxid => Number.parseInt(text, 16) as Zxid
const timeText = (ms: number): string => new Date(ms).toISOString().replaceAll(/[-:.]/g, '')
const timeOf = (text = ''): number =>
  Date.parse(text.replace(/^(.{4})(..)(.{5})(..)(..)/, '$1-$2-$3:$4:$5.'))

/** `random` is an integer below 2^32. */
export function chainIdOf(fromMs: number, generation: number, random: number): string {
  return `${timeText(fromMs)}-g${generation}-${hex(random, 8)}`
}

export function folderOf(id: string): string {
  return `${chainsFolder}${id}/`
}

/** Returns how the keys of a chain's parts and runs begin. */
export function keyStartsOf(id: string): { readonly parts: string; readonly runs: string } {
  return { parts: `${folderOf(id)}snapshot-`, runs: `${folderOf(id)}log-` }
}

/** Returns a key above those of all runs that begin before `end`, and below those of the others. */
export function runsKeyAt(id: string, end: Zxid): string {
  return keyStartsOf(id).runs + hex(end, 14)
}

export function isRunKey(key: string): boolean {
  return runForm.test(key.slice(key.lastIndexOf('/') + 1))
}

export function partKey(id: string, last: Zxid, number: number, isLast: boolean): string {
  return `${keyStartsOf(id).parts}${hex(last, 14)}-${String(number).padStart(6, '0')}${isLast ? '-last' : ''}.gz`
}

export function runKey(id: string, after: Zxid, last: Zxid, atMs: number): string {
  return `${runsKeyAt(id, after)}-${hex(last, 14)}-${timeText(atMs)}.gz`
}

/** Returns the chains among the names of folders, the newest first. */
export function chainsAmong(folders: readonly string[]): ChainName[] {
  return folders
    .toSorted()
    .reverse()
    .flatMap((id) => {
      const [, time, generation] = idForm.exec(id) ?? []
      return time === undefined ? [] : { id, generation: Number(generation), fromMs: timeOf(time) }
    })
}

/** Sorts the objects in a chain's folder, and leaves out those of other programs. */
export function chainOf(name: ChainName, found: readonly StoredObject[]): StoredChain {
  const match = (form: RegExp, { key }: StoredObject): string[] =>
    form.exec(key.slice(folderOf(name.id).length)) ?? []
  const objects = found
    .filter((one) => [partForm, runForm].some((form) => match(form, one).length > 0))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  const parts = objects.filter((one) => match(partForm, one).length > 0)
  const [, last, number, isLast] =
    parts.length === 0 ? [] : match(partForm, parts.at(-1) as StoredObject)
  const isComplete = isLast !== undefined && Number(number) === parts.length
  const runs = objects.flatMap((one): Run | [] => {
    const [, after, upTo, at] = match(runForm, one)
    return after === undefined
      ? []
      : { ...one, after: zxidOf(after), last: zxidOf(upTo), atMs: timeOf(at) }
  })
  return {
    ...name,
    snapshot: isComplete ? { parts, last: zxidOf(last) } : null,
    runs: runs.sort((a, b) => a.last - b.last),
    objects,
  }
}

/** Returns the runs that lead from the snapshot to `upTo` without a gap, or else as far as there are any. */
export function runsUpTo({ snapshot, runs }: StoredChain, upTo = Infinity): Run[] {
  let end = snapshot?.last ?? Infinity
  const reachedBy = new Map<number, Run | null>([[end, null]])
  for (const run of runs) {
    if (end >= upTo) break
    if (!reachedBy.has(run.after)) continue
    reachedBy.set(run.last, run)
    end = run.last
  }
  const path: Run[] = []
  for (let run = reachedBy.get(end); run; run = reachedBy.get(run.after)) path.push(run)
  return path.reverse()
}
