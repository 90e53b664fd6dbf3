/** The fleet's replica, with the clients of the fault tests. Each process records their calls in a file beside its directory. */
import { readAll } from '../../faults/read-all.ts'
import { Recorder } from '../../faults/recorder.ts'
import { prepare, roots, Workload } from '../../faults/workload.ts'
import { app, requests } from '../harness/replica/replica.ts'

export type Request = keyof typeof own

const recorder = new Recorder(`../${process.pid}.calls`)
const options = { seed: process.pid, sessionTimeoutMs: 10_000, valueBytes: 20, thinkMs: 200 }
const workload = new Workload(app.peer, recorder, options)
const own = {
  prepare: () => prepare(app.peer, recorder),
  begin: () => workload.begin(),
  end: () => workload.end(),
  count: () => recorder.writeCount,
  'read-all': () => readAll(app.peer, roots),
}
Object.assign(requests, own)
