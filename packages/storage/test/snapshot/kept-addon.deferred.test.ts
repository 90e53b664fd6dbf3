/** LevelDB's native part, after the only thread that has loaded it has ended. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../temporary-directory.ts'
import { bundled } from './bundled.ts'

/** The main thread only starts the other one, and then prints the files that the process has loaded. */
const contents = `
  import { isMainThread, Worker, workerData } from 'node:worker_threads'
  import { Database } from '../../src/snapshot/database.ts'
  if (isMainThread) {
    const [, directory, text] = process.argv
    new Worker(text, { eval: true, workerData: directory }).on('exit', (code) => {
      console.log(code, process.report.getReport().sharedObjects.join())
    })
  } else {
    Database.open(workerData, true).then((database) => database.close())
  }
`

test.runIf(process.platform !== 'win32')(
  'it stays in memory, because LevelDB has a thread that never ends',
  async () => {
    const text = await bundled(contents, { external: ['level', 'msgpackr'], minify: true })

    const printed = execFileSync(process.execPath, ['-e', text, temporaryDirectory(), text], {
      encoding: 'utf8',
    })

    expect(printed).toMatch(/^0 .*classic-level.*\.node/)
  },
)
