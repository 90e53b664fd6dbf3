/** A `Stream` of the relay over a socket. */
import type { Socket } from 'node:net'
import { startImmediate } from '@conclave/runtime'
import type { Stream } from '../stream.ts'

/** Node.js reads at most this much at once, and up to 32 times in a row. TLS delivers each read in several chunks. */
const fullReadBytes = 64 * 1024

/** Takes over a socket. `head` is what its last owner has read too far. */
export function socketStream(socket: Socket, head?: Uint8Array): Stream {
  let isDestroyed = false
  let isPaused = false
  // `close` follows every `error`.
  socket.on('error', () => undefined)
  if (head !== undefined && head.length > 0) socket.unshift(head)
  return {
    start(receiver) {
      const onClosed = (): void => (isDestroyed ? undefined : receiver.onClosed())
      if (socket.destroyed) return void startImmediate(onClosed)
      socket.once('close', onClosed)
      // The sockets of an HTTP server would stay half open.
      socket.once('end', () => socket.destroy())
      let readBytes = 0
      socket.on('data', (chunk: Buffer) => {
        readBytes += chunk.length
        // Under a flood, heartbeats and timers get their turn after each read.
        if (readBytes >= fullReadBytes) {
          readBytes = 0
          socket.pause()
          startImmediate(() => (isPaused ? undefined : socket.resume()))
        }
        if (!isDestroyed) receiver.onData(chunk)
      })
      socket.resume()
    },
    write(pieces, onWritten) {
      const onDone = (error?: Error | null): void =>
        isDestroyed || error ? undefined : onWritten()
      const last = pieces.length - 1
      if (last > 0) socket.cork()
      pieces.forEach((piece, index) => socket.write(piece, index === last ? onDone : undefined))
      if (last > 0) socket.uncork()
    },
    setPaused(given) {
      isPaused = given
      if (isPaused) socket.pause()
      else socket.resume()
    },
    destroy() {
      isDestroyed = true
      socket.destroy()
    },
  }
}
