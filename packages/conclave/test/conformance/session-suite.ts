/**
 * The tests that every kind of session must pass: on a peer in this process, connected to a peer's port,
 * and connected to Apache ZooKeeper. So an application can change from one kind to another. Servers
 * before ZooKeeper 3.6 lack the reads of `recentReadSuite`.
 */
import { describe } from 'vitest'
import type { Backend } from './backend.ts'
import { accessSuite } from './access-suite.ts'
import { lifeSuite } from './life-suite.ts'
import { readSuite, recentReadSuite } from './read-suite.ts'
import { watchSuite } from './watch-suite.ts'
import { writeSuite } from './write-suite.ts'

export function sessionSuite(name: string, backend: () => Backend, isOlder = false): void {
  describe(`a session ${name}`, () => {
    writeSuite(backend)
    readSuite(backend)
    if (!isOlder) recentReadSuite(backend)
    watchSuite(backend)
    accessSuite(backend)
    lifeSuite(backend)
  })
}
