/** `conclave follow --direct`: prints the messages of direct channels. It opens no session, so it needs no quorum. */
import { once } from 'node:events'
import { UsageError } from '../../configuration/usage.ts'
import type { Invocation } from '../../frame/command.ts'
import { jsonLine, printable } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'

export async function followDirect(
  { values: [name = ''], ensemble, limits, screen, isJson }: Invocation,
  app: string | undefined,
  count: number,
): Promise<undefined> {
  if (app === undefined)
    throw new UsageError('--direct needs --app, with the path that the service has joined')
  const path = pathFrom(app)
  const source = await ensemble.relaySource()
  if (typeof source === 'string' && ensemble.directory === undefined) {
    throw new UsageError(
      'a port for ZooKeeper clients has no direct channels: pass the ensemble of the service as --to, or --dir',
    )
  }
  const { openDirectChannels } = await import('conclave/internal')
  const done = new AbortController()
  const signal = AbortSignal.any([limits.signal, done.signal])
  let lastWrite = Promise.resolve()
  let leftCount = count
  const print = (event: object, text: string): Promise<void> => {
    lastWrite = screen.write(isJson ? jsonLine(printable(event)) : text)
    leftCount -= 1
    if (leftCount === 0) done.abort()
    return lastWrite.catch(() => done.abort())
  }
  const onMessage = (message: unknown, channel: string): Promise<void> =>
    print(
      { type: 'message', channel, message },
      `${jsonLine(channel).trimEnd()}  ${jsonLine(printable(message))}`,
    )
  const onGap = (reason: string): Promise<void> =>
    print({ type: 'gap', reason }, `gap: messages may be missing here (${reason})\n`)
  try {
    const channels = await openDirectChannels(source, path, name, { signal })
    await channels.subscribe({ prefix: '' }, onMessage, { onGap, timeoutMs: limits.timeoutMs })
    if (!signal.aborted) await once(signal, 'abort')
    await lastWrite
  } catch (error) {
    if (!limits.signal.aborted) throw error
  } finally {
    done.abort()
  }
  return undefined
}
