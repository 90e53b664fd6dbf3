/** Checks a registration that was read from an archive, in an entry or in the head. */
import { maxHostLength, type Registration } from '@conclave/core/internal'
import { isRecord } from '@conclave/runtime'

/** Bounds the probes of one replica. */
export const maxAddressCount = 16

export function isRegistration(value: unknown): value is Registration {
  if (!isRecord(value)) return false
  const { directoryId, addresses, hostname = '' } = value
  if (!isText(directoryId) || !isText(hostname) || !Array.isArray(addresses)) return false
  return addresses.length <= maxAddressCount && addresses.every(isAddress)
}

function isAddress(value: unknown): boolean {
  if (!isRecord(value)) return false
  const { host, port } = value
  const isPort = typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= 65_535
  return isPort && isText(host) && host !== ''
}

function isText(value: unknown): boolean {
  return typeof value === 'string' && value.length <= maxHostLength
}
