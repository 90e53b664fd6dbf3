/**
 * A program for any release: `churn.ts DIR WRITES [slow-backups]` replaces random znodes, and prints the digests that the
 * peer had before and after. Long paths and short values make it likely that a table ends with a tombstone.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { open } from 'conclave'

const [, , dir = '', writes = '0', slowBackups] = process.argv
const znodeCount = 10_000
const peer = await open({ id: 1, dir, ensemble: 'standalone' })
await peer.ready({ timeoutMs: 120_000 })
const before = peer.status().digest
const session = await peer.session({ sessionTimeoutMs: 40_000 })
const names = (await session.children('/')).filter((name) => name !== 'zookeeper')

function write(): Promise<unknown> {
  if (names.length > znodeCount)
    return session.delete(`/${names.splice(randomInt(names.length), 1).join()}`)
  const name = randomBytes(400).toString('hex')
  names.push(name)
  return session.create(`/${name}`, randomBytes(16))
}

const backup = slowBackups === undefined ? undefined : peer.backup()[Symbol.asyncIterator]()
await backup?.next()
for (let count = 0; count < Number(writes); count += 200)
  await Promise.all(Array.from({ length: 200 }, write))
await backup?.return?.()
await session.close()
const after = peer.status().digest
await peer.close()
process.stdout.write(JSON.stringify({ before, after }))
