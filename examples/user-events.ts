// Pushes a user's channel to a browser as server-sent events. Any replica can publish:
//
//   web.get('/events', (request, response) => streamEvents(app, request.session.user, response))
//   await app.channels('users').publish('ada', { text: 'Your order has shipped' })
//
// The browser reconnects by itself. It has missed messages by then, so it loads its state at each `open`:
//
//   const events = new EventSource('/events')
//   events.onopen = () => reload()
//   events.onmessage = ({ data }) => show(JSON.parse(data))
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { App } from 'conclave'

/** Take `user` from the login, never from the URL. */
export async function streamEvents(
  app: App,
  user: string,
  response: ServerResponse,
): Promise<void> {
  const ending = new AbortController()
  const { signal } = ending
  const end = (): void => {
    app.shutdownSignal.removeEventListener('abort', end)
    ending.abort()
    // An `EventSource` reconnects after a lost connection, but not after an error status.
    response.destroy()
  }
  app.shutdownSignal.addEventListener('abort', end)
  response.on('close', end)
  if (app.shutdownSignal.aborted || response.destroyed) end()

  const send = async (message: unknown): Promise<void> => {
    // While a slow browser keeps this waiting, its messages queue in the channel's bounded backlog.
    if (!response.write(`data: ${JSON.stringify(message)}\n\n`))
      await once(response, 'drain', { signal }).catch(end)
  }
  try {
    await app.channels('users').subscribe(user, send, { signal, onGap: end })
    response.writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
    response.write('retry: 1000\n\n')
  } catch (error) {
    if (!signal.aborted) console.error(error)
    end()
  }
}
