/** Records the calls of a map for the linearizability checker, in a file beside the replica's directory. */
import type { CallEntry, HistoryOperation, Value } from '@conclave/sim'
import { sleep } from '../../../../support/processes/waiting.ts'
import { Random } from '../../../faults/random.ts'
import { Recorder } from '../../../faults/recorder.ts'

export const random = new Random(process.pid)
let recorder: Recorder | undefined

/** Records a call, and ends without its error. A read must resolve with what it has seen. */
export async function record(
  operation: HistoryOperation,
  call: () => Promise<unknown>,
): Promise<void> {
  recorder ??= new Recorder(`../${process.pid}.calls`)
  const begun = recorder.begin(String(process.pid), operation)
  try {
    const value = await call()
    const result = operation.type === 'get' ? { value: value as Value } : null
    recorder.end(begun, { outcome: 'ok', result })
  } catch (error) {
    const { code, outcome } = error as { code?: string; outcome?: CallEntry['outcome'] }
    recorder.end(begun, { outcome: outcome === 'not-applied' ? outcome : 'unknown', error: code })
  }
}

/** Unlike `keepCalling`, this continues while the replica stops. */
export async function callUntilExit(maxPauseMs: number, call: () => Promise<void>): Promise<never> {
  for (;;) {
    await call()
    await sleep(random.integer(1, maxPauseMs))
  }
}
