/** How the thread of a peer starts, ends and crashes. */
import { execFile } from 'node:child_process'
import type { Worker } from 'node:worker_threads'
import { open, type CoordinationError, type OpenOptions } from 'conclave'
import { describe, expect, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { rejectionOf } from '../local/scripted-host.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

async function standalone(): Promise<OpenOptions> {
  return { id: 1, dir: await temporaryFolder(), ensemble: 'standalone', thread: 'worker' }
}

/** Resolves with the next thread that this process starts. */
function nextThread(): Promise<Worker> {
  return new Promise((resolve) => process.once('worker', resolve))
}

/** Runs hosting-program.ts until it exits, and returns its output. */
async function outputOfHost(from: string): Promise<string> {
  const program = await bundled('packages/conclave/test/thread/hosting-program.ts')
  const args = [program, await temporaryFolder(), from]
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim())
      else reject(new Error(stderr))
    })
  })
}

describe('the thread of a peer', () => {
  test('the thread ends when the peer is closed', async () => {
    const starting = nextThread()
    const peer = await openPeer(await standalone())
    const thread = await starting
    const ended = new Promise((resolve) => thread.once('exit', resolve))

    await peer.close()

    await expect(peer.closed).resolves.toBeUndefined()
    await ended
    expect(peer.role).toBe('looking')
    expect(peer.status()).toMatchObject({ id: 1, role: 'looking' })
    await expect(peer.session()).rejects.toMatchObject({ code: 'PEER_CLOSED' })
  })

  test('the thread ends when open fails, and open rejects with the error of the peer', async () => {
    const options = await standalone()
    await openPeer(options)
    const starting = nextThread()
    const error = await rejectionOf(open(options))

    expect(error).toMatchObject({ code: 'DIR_LOCKED' })
    const thread = await starting
    expect(thread.threadId).toBe(-1)
  })

  test('a crash of the thread fails the peer, not the process', async () => {
    const options = await standalone()
    const starting = nextThread()
    const peer = await openPeer(options)
    await peer.ready({ timeoutMs: 60_000 })
    const session = await peer.session()
    await session.create('/kept', 'before')
    const failed = new Promise<CoordinationError>((resolve) => peer.once('failed', resolve))

    await (await starting).terminate()

    await expect(failed).resolves.toMatchObject({ code: 'PEER_FAILED', outcome: 'unknown' })
    await expect(peer.closed).resolves.toMatchObject({ code: 'PEER_FAILED' })
    expect(session.alive.aborted).toBe(true)
    expect(peer.status()).toMatchObject({ id: 1 })
    await expect(session.set('/kept', 'after')).rejects.toMatchObject({ code: 'PEER_FAILED' })
    await peer.close()
    const again = await openPeer(options)
    await again.ready({ timeoutMs: 60_000 })
    await expect((await again.session()).exists('/kept')).resolves.toBeDefined()
  })

  test.each([
    { from: 'main', where: 'the main thread' },
    { from: 'thread', where: 'a thread of the application' },
    { from: 'cluster', where: 'a worker process of node:cluster' },
  ])('a peer can be opened in $where, and does not keep the process alive', async ({ from }) => {
    await expect(outputOfHost(from)).resolves.toMatch(new RegExp(`${from} leader$`))
  })
})
