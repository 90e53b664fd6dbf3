/** The connections to the database keep no process alive. empty-loop.real.test.ts has the other sources. */
import { onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../test/support/postgres/postgres-server.ts'
import { expectEndByEmptyLoop, replicaOf } from './empty-loop.ts'

// Only an inline peer has them in the application's thread.
test('a program with an inline peer on PostgreSQL ends by itself if it only closes its server', async () => {
  const postgres = await startPostgres()
  onTestFinished(() => postgres.close())

  await expectEndByEmptyLoop({ ...(await replicaOf(postgres.address)), thread: 'inline' })
})
