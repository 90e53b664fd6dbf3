/** Parses server addresses, and sends ZooKeeper's four-letter words, which need neither a session nor a quorum. */
import { connect } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'

export interface Address {
  readonly host: string
  readonly port: number
}

const defaultPort = 2181
/** Caps the reply size. `dump` and `wchc` can be large. */
const maxAnswerLength = 2 ** 26

/** Returns the addresses in `zk://host:port,[::1]:port/path`. `connect` reports invalid ones. */
export function addressesIn(servers: string): readonly Address[] {
  const list = servers.replace(/^\w+:\/\//, '').replace(/\/[^,]*$/, '')
  return list.split(',').flatMap((text) => {
    const [, bracketed, plain, port] =
      /^\s*(?:\[([^\]]+)\]|([^:\s]+))(?::(\d+))?\s*$/.exec(text) ?? []
    const host = bracketed ?? plain
    return host === undefined
      ? []
      : [{ host, port: port === undefined ? defaultPort : Number(port) }]
  })
}

export function addressText({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${String(port)}`
}

/** Returns a member's client address, replacing a wildcard host with the member's own. */
export function clientsOf(host: string, listed: Address | undefined): Address | undefined {
  const isEvery = listed?.host === '0.0.0.0' || listed?.host === '::'
  return isEvery ? { host, port: listed.port } : listed
}

/** Sends a word, and returns the answer. Rejects if the server does not answer in time. */
export function askWord(
  { host, port }: Address,
  word: string,
  { timeoutMs, tls }: { readonly timeoutMs: number; readonly tls: ConnectionOptions | undefined },
): Promise<string> {
  return new Promise((resolve, reject: (error: Error) => void) => {
    const socket =
      tls === undefined ? connect(port, host) : connectTls({ ...tls, host, port, servername: host })
    const fail = (reason: string): void => void socket.destroy(new Error(reason))
    const signal = AbortSignal.timeout(timeoutMs)
    const expire = (): void => fail(`no answer within ${String(timeoutMs)} ms`)
    signal.addEventListener('abort', expire, { once: true })
    let answer = ''
    socket.setEncoding('utf8')
    socket.on('data', (chunk: string) => {
      answer += chunk
      if (answer.length > maxAnswerLength) fail('the answer is too long')
    })
    socket.once('close', () => signal.removeEventListener('abort', expire))
    socket.once('error', reject)
    socket.once('end', () => resolve(answer))
    socket.write(word)
  })
}
