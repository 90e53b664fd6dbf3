/**
 * Local servers that only the same user can reach. A *socket file* is a small text file in the data directory that
 * contains the path of a Unix socket, or on Windows the name of a pipe.
 *
 * The socket itself lives in a temporary folder, because tools that copy directories fail on sockets, network shares
 * and container mounts often do not support them, and socket paths must be short.
 */
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { connect, Socket, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { isError } from '@conclave/core/internal'
import { machineClock, ownHandle, startImmediate, type CancelTimer } from '@conclave/runtime'

/** The names of the socket files in the data directory of a running peer. */
export const clientsSocket = 'clients.address'
export const adminSocket = 'admin.address'

const hasPipes = process.platform === 'win32'
const pipes = '\\\\.\\pipe\\'
const socketName = 'socket'
/** The longest socket path on macOS; Linux allows 107 bytes. A longer path is truncated or refused. */
const maxAddressBytes = 103
/** How often to check that a temp-file cleaner has not removed the socket. */
const pollMs = 10_000

/** A server whose address is in a file. */
export class SocketFile {
  readonly #server: Server
  readonly #path: string
  #address: string | undefined
  #isClosed = false
  #cancelPoll: CancelTimer | undefined

  /** The caller must own the folder of `path`: a file that is there is replaced. */
  constructor(server: Server, path: string) {
    this.#server = server
    this.#path = path
    // Ignore a failed accept, which affects only one connection.
    server.on('error', () => undefined)
  }

  /** Resolves once the server can be reached, or `close()` was called. Rejects with the error of the system. */
  async open(): Promise<void> {
    try {
      await removeStale(this.#path)
      this.#address = await listenSomewhere(this.#server, dirname(this.#path))
      if (this.#isClosed) return
      writeAddress(this.#path, this.#address)
      if (!hasPipes) this.#pollLater()
    } catch (error) {
      this.#server.close()
      throw error
    } finally {
      if (this.#isClosed) removeSocket(this.#address)
    }
  }

  /** Deletes the file, unless another server has replaced it, and accepts no more connections. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancelPoll?.()
    if (this.#address !== undefined && addressIn(this.#path) === this.#address) {
      rmSync(this.#path, { force: true })
    }
    this.#server.close()
    removeSocket(this.#address)
  }

  #pollLater(): void {
    if (!this.#isClosed) this.#cancelPoll = machineClock.after(pollMs, () => this.#poll())
  }

  /**
   * Touches the socket, because temp-file cleaners delete by age. Listens again if it is gone; open connections
   * survive.
   */
  #poll(): void {
    const address = this.#address ?? ''
    try {
      const nowSeconds = machineClock.wallMs() / 1_000
      utimesSync(address, nowSeconds, nowSeconds)
    } catch (error) {
      // A file that names another socket belongs to another peer.
      const isOurs = !this.#server.listening || addressIn(this.#path) === address
      if (isOurs && (error as NodeJS.ErrnoException).code === 'ENOENT') {
        this.#server.close()
        removeSocket(address)
        this.open().catch(() => this.#pollLater())
        return
      }
    }
    this.#pollLater()
  }
}

/**
 * Listens in the first usable folder, and returns the address. systemd's runtime directory comes first, because it is
 * visible to other processes even if the service has a private /tmp. `last` is the fallback if no other folder is
 * writable.
 */
async function listenSomewhere(server: Server, last: string): Promise<string> {
  if (hasPipes) return listen(server, `${pipes}conclave-${randomBytes(8).toString('hex')}`)
  const [ofService] = (process.env['RUNTIME_DIRECTORY'] ?? '').split(':')
  const folders = [ofService ?? '', tmpdir(), '/tmp', last].filter((folder) => folder !== '')
  let failure: unknown
  for (const folder of folders) {
    let address: string | undefined
    try {
      // Only this user can enter the new folder, which protects the socket until the `chmod` below.
      address = join(mkdtempSync(join(folder, 'conclave-')), socketName)
      if (Buffer.byteLength(address) > maxAddressBytes) {
        throw new Error(`the path ${address} is too long for a socket; set TMPDIR to a shorter one`)
      }
      await listen(server, address)
      chmodSync(address, 0o600)
      return address
    } catch (error) {
      failure ??= error
      removeSocket(address)
    }
  }
  throw failure
}

function writeAddress(path: string, address: string): void {
  // Write in place: Windows cannot replace a file that is being read. A reader that finds it empty retries.
  if (hasPipes) return writeFileSync(path, `${address}\n`)
  const file = `${path}.new`
  rmSync(file, { force: true })
  writeFileSync(file, `${address}\n`, { mode: 0o600 })
  renameSync(file, path)
}

function listen(server: Server, address: string): Promise<string> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    const done = (): void => resolve(address)
    server.once('close', done)
    // Without `exclusive`, the parent process of a forked worker would listen.
    server.listen({ path: address, exclusive: true }, done)
  })
}

/** Removes the socket of a server that has ended. Never throws. */
function removeSocket(address: string | undefined): void {
  const folder = dirname(address ?? '')
  if (hasPipes || !/^conclave-\w{6}$/.test(basename(folder))) return
  try {
    rmSync(folder, { recursive: true, force: true })
  } catch {
    // An empty folder is left behind.
  }
}

/** Removes a socket left by a killed process. Tests it first, because a copied directory can name a live socket. */
async function removeStale(path: string): Promise<void> {
  const address = addressIn(path)
  if (address === undefined || basename(address) !== socketName) return
  const isStale = await new Promise<boolean>((resolve) => {
    const socket = ownHandle(connect(address, () => resolve(false)))
    socket.once('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'))
    socket.once('connect', () => socket.destroy())
  })
  if (isStale) removeSocket(address)
}

function addressIn(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8').trimEnd()
  } catch {
    return undefined
  }
}

/**
 * Connects to the server of a socket file. If there is none, or it belongs to another user, the returned socket closes
 * with an error that says so.
 */
export function connectToFile(path: string): Socket {
  const socket = ownHandle(new Socket())
  socket.prependOnceListener('error', (error: NodeJS.ErrnoException) => {
    const { code } = error
    if (code === 'ENOENT' || code === 'ECONNREFUSED') error.message = `no peer is running here`
  })
  try {
    const address = readFileSync(path, 'utf8').trimEnd()
    if (!hasPipes) assertOwn(path, address)
    return socket.connect(address)
  } catch (error) {
    // Fail asynchronously, like a real connection: an HTTP request attaches its listeners only in the next tick.
    startImmediate(() => socket.destroy(isError(error) ? error : new Error(String(error))))
    return Object.assign(socket, { connecting: true })
  }
}

/** Throws unless file and socket belong to this user. The superuser may use those of any user. */
function assertOwn(path: string, address: string): void {
  // Without `bigint`, the result goes to a buffer that Node's module loader reads too. If that last held a socket, the
  // loader stops following links, and packages that pnpm has installed are not found.
  const ownerOf = (file: string): { readonly uid: number; readonly isSocket: boolean } => {
    const stats = lstatSync(file, { bigint: true })
    return { uid: Number(stats.uid), isSocket: stats.isSocket() }
  }
  const { uid } = ownerOf(path)
  const user = process.getuid?.()
  if (uid !== user && user !== 0) {
    throw new Error(
      `${path} belongs to user ${String(uid)}, not to ${String(user)}; connect as that user`,
    )
  }
  const socket = ownerOf(address)
  if (!socket.isSocket || socket.uid !== uid) {
    throw new Error(`${path} names no socket of its owner; delete it, and restart the peer`)
  }
}
