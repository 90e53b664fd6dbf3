/** The protocols in which a proxy sends requests to one replica. Each client reuses its connections for as long as it may. */
import assert from 'node:assert/strict'
import { Agent, request, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http'
import { connect, type ClientHttp2Session } from 'node:http2'
import { text } from 'node:stream/consumers'

/** Returns the body of the response. Rejects if the request fails. */
export type Client = (path: string) => Promise<string>

export function httpClient(
  port: number,
  headersOf = (): OutgoingHttpHeaders => ({}),
): (path: string, json?: object) => Promise<string> {
  const agent = new Agent({ keepAlive: true })
  return async (path, json) => {
    const post = json && { method: 'POST', headers: { 'content-type': 'application/json' } }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ host: '127.0.0.1', port, path, agent, headers: headersOf(), ...post }, resolve)
        .on('error', reject)
        .end(JSON.stringify(json))
    })
    const body = await text(response)
    assert.equal(response.statusCode, 200, `${response.statusCode} ${body}`)
    return body
  }
}

export function graphqlClient(port: number): Client {
  const send = httpClient(port)
  return async (path) => {
    const body = await send(path, { query: `mutation { pay(url: "${path}") }` })
    return (JSON.parse(body) as { data?: { pay: string } }).data?.pay ?? assert.fail(body)
  }
}

export function http2Client(port: number): Client {
  let session: ClientHttp2Session | undefined
  return async (path) => {
    // The streams of a session get its error too.
    if (session === undefined || session.closed || session.destroyed)
      session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined)
    return text(session.request({ ':path': path }))
  }
}
