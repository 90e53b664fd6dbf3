/** A client that sends each request to one service with all kinds of store. */
import type { Kind } from './backend.ts'
import type { ServiceName } from './compared-process.ts'

export const kinds: readonly Kind[] = ['redis', 'default', 'strict']

export class Visitor {
  readonly service: ServiceName
  readonly #user: string
  readonly #cookies = new Map<Kind, string>()

  constructor(service: ServiceName, user: string) {
    this.service = service
    this.#user = user
  }

  /** Returns the answer of each kind: status, headers of limits, and body. Times are rounded to hours. */
  visit(port: number, path: string): Promise<string[]> {
    return Promise.all(kinds.map(async (kind) => answerOf(await this.send(kind, port, path))))
  }

  /** Resolves as soon as the headers have arrived. */
  async send(kind: Kind, port: number, path: string): Promise<Response> {
    const headers = {
      'x-user': this.#user,
      cookie: this.#cookies.get(kind) ?? '',
      connection: 'close',
    }
    const response = await fetch(`http://127.0.0.1:${port}/${this.service}.${kind}/${path}`, {
      headers,
    })
    const cookie = response.headers.get('set-cookie')?.split(';')[0]
    if (cookie !== undefined) this.#cookies.set(kind, cookie)
    return response
  }
}

async function answerOf(response: Response): Promise<string> {
  const { status, headers } = response
  const text = await response.text()
  const shown = [...headers]
    .filter(([name]) => /ratelimit|retry/.test(name))
    .map(
      ([name, value]) =>
        `${name}=${/reset|retry/.test(name) ? Math.round(Number(value) / 3_600) : value}`,
    )
  // The text of a refusal repeats its time.
  return [status, ...shown, [403, 429].includes(status) ? '' : text].join(' ')
}
