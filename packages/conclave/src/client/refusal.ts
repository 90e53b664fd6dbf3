/** Explains to a client why the members of a head are withheld from it (U22). */
import { describeDifference, describeMove, differenceOf, type Head } from '@conclave/core/internal'
import { identityOf } from '../archive/origin.ts'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'

/** Returns `undefined` if the head only lacks a fresh write of its leader. */
export function refusalOf(head: Head, location: ArchiveLocation): string | undefined {
  const { label } = location
  if (head.movedTo !== undefined) return `this process ${describeMove(label, head.movedTo.label)}`
  const difference = differenceOf(head, identityOf(location))
  return difference === null ? undefined : describeDifference(difference, label)
}
