/** Connects tools to the admin socket of a peer on this machine, given its data directory. */
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { dirOption } from '../options/options.ts'
import { adminSocket, connectToFile } from '../platform/socket-file.ts'

/**
 * Connects to the peer that runs in the directory `dir`. It answers HTTP there with all routes of `httpHandler`, also
 * those that change something: `http.get({ createConnection: () => connectToPeer(dir), path: '/v1/status' }, …)`.
 *
 * If no peer runs there, the socket closes with the error `ENOENT` or `ECONNREFUSED`.
 */
export function connectToPeer(dir: string): Socket {
  return connectToFile(join(dirOption(dir), adminSocket))
}
