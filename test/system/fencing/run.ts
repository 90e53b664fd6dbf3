/**
 * `npm run suite -- fencing`: the owner of a lock is stopped before it writes to PostgreSQL, for longer than its session
 * lives. Another owner writes meanwhile. The database must refuse the late write. Needs Debian's `postgresql`.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { open } from 'conclave'
import { join } from 'conclave/recipes'
import { Pool } from 'pg'
import { changeBalance } from '../../../examples/fencing.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nodeCommand, ServiceProcess } from '../../support/processes/service-process.ts'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import type { OwnerRequest } from './stalled-owner.ts'

const directory = mkdtempSync(joinPath(tmpdir(), 'conclave-fencing-'))
const [port = 0] = await freePorts(1)
const [program, server, peer] = await Promise.all([
  asOneFile('test/system/fencing/stalled-owner.ts'),
  startPostgres(),
  open({ id: 1, dir: directory, ensemble: 'standalone', zookeeper: { port } }),
])
const database = new Pool({ connectionString: server.address })
let stalled: ServiceProcess<OwnerRequest> | undefined
try {
  await database.query(
    readFileSync(new URL('../../../examples/fencing.sql', import.meta.url), 'utf8'),
  )
  await database.query("INSERT INTO accounts (id) VALUES ('alice')")
  stalled = new ServiceProcess({
    command: nodeCommand(program, `zk://127.0.0.1:${port}`, server.address),
  })
  await stalled.nextNotice()
  stalled.signal('SIGSTOP')
  const app = await join(peer, '/bank')
  await changeBalance(app, database, 'alice', (balance) => balance + 1)
  stalled.signal('SIGCONT')
  const outcome = await stalled.ask<string>({ type: 'write' })
  assert.equal(outcome, 'account alice has a later owner: nothing was written')
  const { rows } = await database.query('SELECT balance FROM accounts')
  assert.deepEqual(rows, [{ balance: 1 }])
  console.log('fencing: PostgreSQL refused the late write of a stalled owner')
  await app.close()
} finally {
  await stalled?.kill()
  await Promise.all([database.end(), peer.close()])
  await server.close()
  rmSync(directory, { recursive: true, force: true })
}
