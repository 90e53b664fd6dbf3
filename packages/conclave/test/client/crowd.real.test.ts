/** Many clients in one process share their reads of the bucket, and limit their handshakes. */
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { Archive } from '@conclave/storage'
import type { ServiceOptions } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { loadService } from '../../src/client/client-options.ts'
import { hasFreeSlot } from '../../src/client/attempt-slots.ts'
import { newService } from './service.ts'

/** Starts 100 clients in one turn of the event loop. Returns a function that aborts them. */
async function startCrowd(options: ServiceOptions): Promise<() => Promise<unknown>> {
  const services = await Promise.all(Array.from({ length: 100 }, () => loadService(options)))
  const over = new AbortController()
  const ended = Promise.allSettled(services.map((one) => one.connect({ signal: over.signal })))
  return () => {
    over.abort()
    return ended
  }
}

test('clients that search together read the head once', async () => {
  const readHead = vi.spyOn(Archive.prototype, 'readHead')
  onTestFinished(() => readHead.mockRestore())

  const abort = await startCrowd((await newService()).client)
  await abort()

  expect(readHead).toHaveBeenCalledOnce()
})

test('clients have at most 16 handshakes with one address, and free them when they give up', async () => {
  const sockets: Socket[] = []
  const silent = createServer((socket) =>
    sockets.push(socket.on('error', () => undefined).resume()),
  )
  onTestFinished(() => void silent.close())
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  const ensemble = `127.0.0.1:${(silent.address() as AddressInfo).port}`

  const abort = await startCrowd({ ensemble })
  await expect.poll(() => sockets.filter(({ destroyed }) => !destroyed).length).toBe(16)
  expect(hasFreeSlot(ensemble)).toBe(false)
  await abort()

  expect(hasFreeSlot(ensemble)).toBe(true)
})
