/** A stop signal that also reaches the replica of a worker, or the reader of its log. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { sleep } from '../../../../test/support/processes/waiting.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/stopping/together-program.ts')

async function started(source: unknown, role: string) {
  const child = spawn(process.execPath, [program, JSON.stringify(source), role])
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit')
  await once(child.stdout, 'data')
  const stop = async (): Promise<number> => {
    const startMs = performance.now()
    child.kill('SIGTERM')
    await ended
    return performance.now() - startMs
  }
  return { child, stop }
}

async function standalone() {
  const dir = await temporaryFolder()
  return { id: 1, dir, ensemble: 'standalone', thread: 'inline' } as const
}

async function stateOfMail(options: Awaited<ReturnType<typeof standalone>>) {
  await using app = await join(await openPeer(options), '/shop')
  return (await app.queue('mails').get('mail'))?.state
}

test.each([0, 200])(
  'a worker records its job, with its signal %d ms after the replica',
  async (lagMs) => {
    const options = await standalone()
    const replica = await started(options, 'replica')
    const worker = await started(`unix:${options.dir}`, 'worker')
    await Promise.all([replica.stop(), sleep(lagMs).then(worker.stop)])
    expect(await stateOfMail(options)).toBe('done')
  },
)

test('a replica does not wait for a worker that keeps running', async () => {
  const options = await standalone()
  const replica = await started(options, 'replica')
  await started(`unix:${options.dir}`, 'worker')
  expect(await replica.stop()).toBeLessThan(8_000)
})

test("a replica waits for a stopping worker only until its own grace period's end", async () => {
  const options = await standalone()
  const replica = await started(options, 'replica')
  const worker = await started(`unix:${options.dir}`, 'endless worker')
  void worker.stop()
  const tookMs = await replica.stop()
  expect([tookMs > 7_900, worker.child.exitCode ?? worker.child.signalCode]).toEqual([true, null])
})

test('a process whose log has no reader finishes its job, and ends', async () => {
  const options = await standalone()
  const { child, stop } = await started(options, 'worker')
  for (const stream of [child.stdout, child.stderr]) await once(stream.destroy(), 'close')
  await stop()
  expect(await stateOfMail(options)).toBe('done')
})
