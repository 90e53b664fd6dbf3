/**
 * Limits the handshakes that all clients of this process have in progress with one address. If hundreds ran at once in a
 * process that is short of CPU time, all would time out together, again and again.
 */
const maxAttempts = 16
/** The searches with an attempt at each address. */
const holders = new Map<string, Set<object>>()

export function hasFreeSlot(address: string): boolean {
  return (holders.get(address)?.size ?? 0) < maxAttempts
}

export function takeSlot(search: object, address: string): void {
  holders.set(address, (holders.get(address) ?? new Set<object>()).add(search))
}

/** Without `addresses`, frees all slots of the search. */
export function freeSlots(search: object, addresses: Iterable<string> = holders.keys()): void {
  for (const address of addresses) {
    holders.get(address)?.delete(search)
    if (holders.get(address)?.size === 0) holders.delete(address)
  }
}
