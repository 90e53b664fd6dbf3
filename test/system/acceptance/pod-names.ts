/**
 * Loaded before the program of a simulated pod. Resolves names as in Kubernetes: a pod knows its
 * own name from its /etc/hosts at once, and the others' from DNS, some time after they have started.
 */
import dns from 'node:dns'
import { readFileSync } from 'node:fs'

type Answer = (error: Error | null, address?: unknown, family?: number) => void

/** The name and address of this pod, and the file with the names that DNS knows, as JSON. */
const { POD_NAME: ownName, POD_ADDRESS: ownAddress, POD_NAMES: file = '' } = process.env

function addressOf(name: string): string | undefined {
  if (name === ownName) return ownAddress
  return (JSON.parse(readFileSync(file, 'utf8')) as Record<string, string | undefined>)[name]
}

const lookup = (name: string, options: unknown, callback?: Answer): void => {
  const answer = callback ?? (options as Answer)
  const wantsAll = (options as { readonly all?: boolean } | null)?.all === true
  const address = /^[0-9.]+$/.test(name) ? name : addressOf(name)
  process.nextTick(() => {
    if (address === undefined) {
      answer(Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' }))
    } else if (wantsAll) answer(null, [{ address, family: 4 }])
    else answer(null, address, 4)
  })
}
Object.assign(dns, { lookup })
