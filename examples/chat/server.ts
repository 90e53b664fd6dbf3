/** One replica of a chat. All replicas run this file, with the same ENSEMBLE and SECRET. Without them, it runs alone. */
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'conclave'
import { createAdapter } from 'conclave/socket.io'
import { Server } from 'socket.io'

interface FromClient {
  say(text: unknown, answer: unknown): void
}
interface ToClient {
  said(name: string, text: string): void
  present(names: readonly string[]): void
}

const { ENSEMBLE, SECRET, DIR, HOST = '127.0.0.1', PORT = '3000' } = process.env
const options = { dir: DIR, ensemble: ENSEMBLE, secret: SECRET }
const app = await join(options, '/chat')
const limiter = app.limiter('messages', { limit: 5, perMs: 10_000 })

const page = await readFile(new URL('index.html', import.meta.url))
const http = createServer((_, response) => {
  response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page)
})
const io = new Server<FromClient, ToClient, { presenceChanged(): void }, { name: string }>(http, {
  adapter: createAdapter(app, { direct: true }),
  // Long polling would need sticky sessions.
  transports: ['websocket'],
})
app.shutdownSignal.addEventListener('abort', () => void io.close())

// A real service takes the name from its login. The rate limit is only as good as that name.
io.use((socket, next) => {
  const name: unknown = socket.handshake.auth['name']
  if (!isText(name, 30)) return next(new Error('A name has 1 to 30 characters.'))
  socket.data.name = name
  next()
})

io.on('connection', (socket) => {
  const { name } = socket.data
  const say = async (text: unknown): Promise<string | null> => {
    if (!isText(text, 500)) return 'A message has 1 to 500 characters.'
    const { isAllowed, retryAfterMs } = await limiter.take(name)
    if (!isAllowed) return `Too many messages. Wait ${Math.ceil(retryAfterMs / 1_000)} s.`
    io.emit('said', name, text)
    return null
  }
  socket.on('say', (text, answer) => {
    if (typeof answer !== 'function') return
    void say(text)
      .catch(() => 'The chat is not available. Try again.')
      .then(answer as (refusal: string | null) => void)
  })
  socket.on('disconnect', announcePresence)
  announcePresence()
})

// Presence is not stored: each replica asks who is connected, so a crash leaves nothing to clean up.
let presenceTimer: NodeJS.Timeout | undefined
function showPresence(): void {
  presenceTimer ??= setTimeout(() => {
    presenceTimer = undefined
    io.fetchSockets().then(
      (sockets) =>
        io.local.emit('present', [...new Set(sockets.map(({ data }) => data.name))].sort()),
      showPresence,
    )
  }, 200).unref()
}
function announcePresence(): void {
  io.serverSideEmit('presenceChanged')
  showPresence()
}
io.on('presenceChanged', showPresence)

function isText(value: unknown, maxLength: number): value is string {
  return typeof value === 'string' && value.trim() !== '' && value.length <= maxLength
}

http.listen(Number(PORT), HOST, () =>
  console.log(`http://${HOST}:${PORT} (process ${process.pid})`),
)
// A replica that has ended announces nothing.
for await (const { type } of app.memberChanges()) if (type === 'left') showPresence()
