/** A machine where LevelDB's native part is missing: the data is not corrupt. */
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../temporary-directory.ts'
import { bundled } from './bundled.ts'

/** Opens a database in each way, and answers with the codes of the errors. */
const contents = `
  import { parentPort, workerData } from 'node:worker_threads'
  import { Database } from '../../src/snapshot/database.ts'
  const opening = [
    Database.open(workerData, true),
    Database.open(workerData, false),
    Database.openLock(workerData),
  ]
  Promise.allSettled(opening).then((results) => {
    parentPort.postMessage(results.map(({ reason }) => reason?.code ?? String(reason)))
  })
`
const level = `throw new Error('libstdc++.so.6: cannot open shared object file: No such file or directory')`

test('the error keeps its code, and is no corruption', async () => {
  const program = await bundled(contents, {
    alias: { level: `data:text/javascript,${encodeURIComponent(level)}` },
    logLevel: 'silent',
  })
  const worker = new Worker(program, {
    eval: true,
    execArgv: [],
    workerData: temporaryDirectory(),
  })

  const codes = await new Promise((resolve, reject) => {
    worker.once('message', resolve)
    worker.once('error', reject)
  })

  expect(codes).toEqual(['STORAGE_FAILED', 'STORAGE_FAILED', 'STORAGE_FAILED'])
})
