/** Explains to a client why the members of a head are withheld from it (U22, U25). */
import {
  describeDifference,
  describeMove,
  describeStranger,
  differenceOf,
  otherEnvironmentOf,
  type Head,
} from '@conclave/core/internal'
import { identityOf } from '../archive/origin.ts'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'
import { ownEnvironment } from '../options/site.ts'

/** Returns `undefined` if the head only lacks a fresh write of its leader. */
export function refusalOf(head: Head, location: ArchiveLocation): string | undefined {
  const { label } = location
  if (head.movedTo !== undefined) return `this process ${describeMove(label, head.movedTo.label)}`
  const difference = differenceOf(head, identityOf(location))
  if (difference !== null) return describeDifference(difference, label)
  const stranger = otherEnvironmentOf(head, { environment: ownEnvironment() })
  // Only a replica can move the service.
  return stranger ? describeStranger({ ...stranger, declaration: undefined }, label) : undefined
}
