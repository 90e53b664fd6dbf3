/** A server that speaks PostgreSQL's protocol up to the end of the login, and notes what a client has given away. */
import { createHmac, pbkdf2Sync } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { createSecureContext, TLSSocket } from 'node:tls'
import { certificate } from '../../certificates.ts'

export const password = 'hush'

export interface ServerKind {
  /** The name of its certificate. Without one, it has no TLS. */
  readonly certificate?: string
  /** Refuses a login over TLS as `pg_hba.conf` would, which makes a client try without. */
  readonly refusesTls?: boolean
}

/** With `false-scram`, the server does not know the password, and asks for it after its wrong proof. */
export type Login = 'plain' | 'md5' | 'trust' | 'scram' | 'false-scram'

export interface MockServer extends AsyncDisposable {
  readonly port: number
  /** Runs a client. Returns true if that has sent a plain or MD5 password, or a statement. */
  isTrustedBy(client: () => Promise<unknown>, login: Login): Promise<boolean>
}

const sslRequest = '0000000804d2162f'
const tlsHandshake = 0x16
const salt = Buffer.from('salt')
const ready = Buffer.concat([authentication(0), message('Z', 'I')])

export async function startMockServer(kind: ServerKind): Promise<MockServer> {
  const secureContext = kind.certificate && createSecureContext(certificate(kind.certificate))
  let visit = { login: 'plain' as Login, isTrusted: false, closes: [] as Promise<unknown>[] }

  const serve = (socket: Socket, startup?: Buffer): void => {
    const current = visit
    const answers = answersOf(current.login)
    const onData = (data: Buffer): void => {
      if (socket instanceof TLSSocket && kind.refusesTls)
        return void socket.end(message('E', 'SFATAL\0C28000\0Mno entry\0\0'))
      const { done, value } = answers.next(data)
      if (!done) return void socket.write(value)
      // X ends the connection.
      current.isTrusted ||= !data.toString().startsWith('X')
      socket.destroy()
    }
    answers.next()
    socket.on('error', () => undefined).on('data', onData)
    if (startup !== undefined) onData(startup)
  }

  const server = createServer({ noDelay: true }, (socket) => {
    visit.closes.push(new Promise((resolve) => socket.on('close', resolve)))
    socket.on('error', () => undefined)
    socket.once('data', (first: Buffer) => {
      const isDirect = first[0] === tlsHandshake
      if (!isDirect && first.toString('hex') !== sslRequest) return serve(socket, first)
      if (!secureContext) return void socket.end('N')
      if (isDirect) socket.pause().unshift(first)
      else socket.write('S')
      serve(new TLSSocket(socket, { isServer: true, secureContext }))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    async isTrustedBy(client, login) {
      visit = { login, isTrusted: false, closes: [] }
      await client().catch(() => undefined)
      await Promise.all(visit.closes)
      return visit.isTrusted
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

/** Yields the answer to each message of the client, beginning with its startup message. */
function* answersOf(login: Login): Generator<Buffer, void, Buffer> {
  yield Buffer.alloc(0)
  if (login === 'plain') yield authentication(3)
  else if (login === 'md5') yield authentication(5, 'salt')
  else if (login === 'trust') yield ready
  else yield* scramAnswersOf(login)
}

function* scramAnswersOf(login: Login): Generator<Buffer, void, Buffer> {
  const first = String(yield authentication(10, 'SCRAM-SHA-256\0\0')).split(',,')[1] ?? ''
  const challenge = `r=${String(first.split('r=')[1])}more,s=${salt.toString('base64')},i=1`
  const final = (yield authentication(11, challenge)).subarray(5).toString().split(',p=')[0]
  const salted = pbkdf2Sync(login === 'scram' ? password : 'a guess', salt, 1, 32, 'sha256')
  const key = createHmac('sha256', salted).update('Server Key').digest()
  const proof = createHmac('sha256', key).update([first, challenge, final].join()).digest('base64')
  yield Buffer.concat([
    authentication(12, `v=${proof}`),
    login === 'scram' ? ready : authentication(3),
  ])
}

function authentication(step: number, text = ''): Buffer {
  return message('R', `\0\0\0${String.fromCharCode(step)}${text}`)
}

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}....${body}`)
  bytes.writeInt32BE(bytes.length - 1, 1)
  return bytes
}
