/** A bucket in memory that speaks as much of S3 as a replica needs, and that a check can take down. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'

export class S3Bucket {
  isDown = false
  readonly #objects = new Map<string, { readonly bytes: Buffer; readonly etag: string }>()
  #writeCount = 0

  readonly listener = (request: IncomingMessage, response: ServerResponse): void => {
    buffer(request).then(
      (bytes) => this.#answer(request, bytes, response),
      () => response.destroy(),
    )
  }

  #answer(
    { method, url, headers }: IncomingMessage,
    bytes: Buffer,
    response: ServerResponse,
  ): void {
    const refuse = (status: number, code: string): void =>
      void response.writeHead(status).end(`<Error>${element('Code', code)}</Error>`)
    const { pathname, searchParams } = new URL(url ?? '', 'http://s3')
    const key = decodeURIComponent(pathname).split('/').slice(2).join('/')
    const stored = this.#objects.get(key)
    if (this.isDown) refuse(503, 'ServiceUnavailable')
    else if (searchParams.has('list-type')) response.end(this.#listing(searchParams))
    else if (method === 'DELETE') {
      this.#objects.delete(key)
      response.writeHead(204).end()
    } else if (method === 'PUT') {
      const expected =
        'if-none-match' in headers ? undefined : (headers['if-match'] ?? stored?.etag)
      if (expected !== stored?.etag) return refuse(412, 'PreconditionFailed')
      const etag = `"${(this.#writeCount += 1)}"`
      this.#objects.set(key, { bytes, etag })
      response.writeHead(200, { etag }).end()
    } else if (stored === undefined) refuse(404, 'NoSuchKey')
    else response.writeHead(200, { etag: stored.etag }).end(stored.bytes)
  }

  #listing(query: URLSearchParams): string {
    const prefix = query.get('prefix') ?? ''
    const entries = new Set<string>()
    for (const key of [...this.#objects.keys()].filter((one) => one.startsWith(prefix)).sort()) {
      const end = query.has('delimiter') ? key.indexOf('/', prefix.length) + 1 : 0
      const size = String(this.#objects.get(key)?.bytes.length)
      entries.add(
        end > 0
          ? element('CommonPrefixes', element('Prefix', key.slice(0, end)))
          : element('Contents', element('Key', key) + element('Size', size)),
      )
    }
    return element('ListBucketResult', [...entries].join(''))
  }
}

function element(name: string, content: string): string {
  return `<${name}>${content}</${name}>`
}
