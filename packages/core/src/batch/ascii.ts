/** Converts the short ASCII texts of receipts and counters. The core has no `TextDecoder`. */
import { allocateData } from '../tree/data-copy.ts'

/** An engine limits the number of arguments. */
const maxChunkBytes = 4_096

export function asciiText(bytes: Uint8Array): string {
  if (bytes.length <= maxChunkBytes)
    return Reflect.apply(String.fromCharCode, null, bytes) as string
  let text = ''
  for (let at = 0; at < bytes.length; at += maxChunkBytes)
    text += asciiText(bytes.subarray(at, at + maxChunkBytes))
  return text
}

export function asciiBytes(text: string): Uint8Array {
  const bytes = allocateData(text.length)
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at)
  return bytes
}
