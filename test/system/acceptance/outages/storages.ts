/** The shared storage of one trial, and the means to disturb it. They need the namespaces of run.ts. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, request, type Server as HttpServer } from 'node:http'
import { startPgBouncer } from '../../../support/postgres/pgbouncer.ts'
import { startPostgres, type PostgresServer } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { Server } from '../harness/storage/server.ts'

export interface Storage {
  readonly url: string
  /** The port to which the replicas connect. */
  readonly port: number
  /** What errors and warnings call it. */
  readonly name: string
  close(): Promise<void>
}

export interface Database extends Storage {
  readonly server: PostgresServer
}

/** MinIO behind a proxy. */
export interface Bucket extends Storage {
  readonly proxy: HttpServer
  /** How the proxy treats each PUT. */
  readonly puts: { delayMs: number; refusal: readonly [status: number, code: string] | undefined }
}

export async function startDatabase(isPooled = false): Promise<Database> {
  const server = await startPostgres()
  await server.query('CREATE ROLE shop LOGIN')
  await server.query('CREATE DATABASE shop OWNER shop')
  const pooler = isPooled ? await startPgBouncer(server, ['shop']) : undefined
  const { port } = pooler ?? server
  const name = `127.0.0.1:${port}/shop`
  const close = async (): Promise<void> => {
    await Promise.all([pooler?.close(), server.close()])
  }
  return { url: `postgres://shop@${name}`, port, name, server, close }
}

export async function startBucket(folder: string): Promise<Bucket> {
  const server = await Server.start(folder, 's3')
  Object.assign(process.env, server.credentials)
  const [port = 0] = await freePorts(1)
  const puts: Bucket['puts'] = { delayMs: 0, refusal: undefined }
  const proxy = createServer((incoming, response) => {
    const { method, headers, url = '' } = incoming
    if (method === 'PUT' && puts.refusal !== undefined) {
      const [status, code] = puts.refusal
      incoming.resume()
      return void response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    }
    const pass = (): void => {
      if (incoming.destroyed) return
      const onward = request(server.endpoint + url, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      )
      incoming.pipe(onward.on('error', () => response.destroy()))
    }
    setTimeout(pass, method === 'PUT' ? puts.delayMs : 0)
  })
  await once(proxy.listen(port, '127.0.0.1'), 'listening')
  const url = server.urlOf('shop', undefined, `http://127.0.0.1:${port}`)
  return { url, port, name: url.replace(/\?.*/, ''), proxy, puts, close: async () => server.stop() }
}

/** Drops all packets to and from a port, until the returned function is called. */
export function dropPackets(port: number): () => void {
  const table = `inet drop${port}`
  const chain = `chain input { type filter hook input priority 0; tcp dport ${port} drop; tcp sport ${port} drop; }`
  execFileSync('nft', [`table ${table} { ${chain}; }`])
  return () => void execFileSync('nft', [`delete table ${table}`])
}
