/**
 * Packs texts with lone surrogates, which msgpackr replaces by U+FFFD. No call accepts them, but the preview has stored them
 * in ACLs, and the digest covers them (D1, D2). Such an ACL is packed again for a snapshot, and when the leader seals it.
 */
import type { Packr } from 'msgpackr/index-no-eval'

export function hasLoneSurrogate(value: unknown): boolean {
  if (typeof value === 'string') return !value.isWellFormed()
  return Array.isArray(value) && value.some(hasLoneSurrogate)
}

/** Packs like `packr`, but writes each lone surrogate as the three bytes of its code unit. */
export function packWithSurrogates(packr: Packr, value: unknown): Buffer {
  if (!hasLoneSurrogate(value)) return Buffer.from(packr.pack(value))
  if (Array.isArray(value)) {
    // Each `null` takes one byte behind the header.
    const header = packr.pack(value.map(() => null)).subarray(0, -value.length)
    return Buffer.concat([header, ...value.map((one) => packWithSurrogates(packr, one))])
  }
  const text = value as string
  // U+FFFD has three bytes too.
  const packed = Buffer.from(packr.pack(text.toWellFormed()))
  for (const { index } of text.matchAll(/\p{Surrogate}/gu)) {
    const unit = text.charCodeAt(index)
    const at = packed.length - Buffer.byteLength(text.slice(index))
    packed.set([0xed, 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f)], at)
  }
  return packed
}
