/** A replica for run.ts. With the variable `PASSWORD_FILE`, a function gives it the password. */
import { readFile } from 'node:fs/promises'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'

export type Request = 'status' | 'invoice'

const { DIR = '', ENSEMBLE = '', SECRET = '', PASSWORD_FILE } = process.env
const source = {
  dir: DIR,
  ensemble: ENSEMBLE,
  secret: SECRET,
  ...(PASSWORD_FILE && { databasePassword: () => readFile(PASSWORD_FILE, 'utf8') }),
}
const app = await join(source, '/shop')

answerRequests((request: Request) =>
  request === 'status' ? app.peer.status().peer : app.counter('invoices').add(1),
)
tell('joined')
