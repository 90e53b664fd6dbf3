/** The kubelet's end of `kubectl exec`: a WebSocket that carries a command's output and its result, but no input. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { certificateFile, hostAddress, keyFile } from './control-plane.ts'

export const kubeletPort = 10_250

const channels = { stdout: 1, result: 3 }
/** From RFC 6455. */
const acceptSuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
const normalClosure = Buffer.of(0x88, 2, 0x03, 0xe8)
/** With its channel, a payload of this size has a length of one byte. */
const chunkBytes = 124

export function serveExec(exec: (pod: string, words: string[]) => Promise<string>): void {
  const server = createServer({ key: readFileSync(keyFile), cert: readFileSync(certificateFile) })
  server.listen(kubeletPort, hostAddress).on('upgrade', ({ url = '', headers }, socket) => {
    // The path is /exec/NAMESPACE/POD/CONTAINER.
    const { pathname, searchParams } = new URL(url, 'https://kubelet')
    const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${acceptSuffix}`)
    const head = [
      'HTTP/1.1 101 Switching Protocols',
      'Connection: Upgrade',
      'Upgrade: websocket',
      `Sec-WebSocket-Accept: ${accept.digest('base64')}`,
      'Sec-WebSocket-Protocol: v5.channel.k8s.io',
    ]
    socket.on('error', () => socket.destroy()).resume()
    socket.write(`${head.join('\r\n')}\r\n\r\n`)
    const end = (output: string, result: object): void => {
      socket.write(framesOf(channels.stdout, output))
      socket.write(framesOf(channels.result, JSON.stringify(result)))
      socket.end(normalClosure)
    }
    exec(pathname.split('/')[3] ?? '', searchParams.getAll('command')).then(
      (output) => end(output, { status: 'Success' }),
      (error: unknown) => end('', { status: 'Failure', message: String(error) }),
    )
  })
}

function framesOf(channel: number, text: string): Buffer {
  const frames: Buffer[] = []
  for (let rest = Buffer.from(text); rest.length > 0; rest = rest.subarray(chunkBytes)) {
    const chunk = rest.subarray(0, chunkBytes)
    frames.push(Buffer.of(0x82, chunk.length + 1, channel), chunk)
  }
  return Buffer.concat(frames)
}
