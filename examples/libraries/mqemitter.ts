// An mqemitter whose messages reach all processes. The emitter itself matches the wildcards.
import { randomUUID } from 'node:crypto'
import type { App } from 'conclave'
import mqemitter, { type Message, type MQEmitter } from 'mqemitter'

export function sharedEmitter(app: App, options?: Parameters<typeof mqemitter>[0]): MQEmitter {
  const [mq, channels] = [mqemitter(options), app.channels<Message | null>('mqemitter')]
  const local = { on: mq.on.bind(mq), emit: mq.emit.bind(mq), close: mq.close.bind(mq) }
  const [marker, warn] = [randomUUID(), (error?: Error) => error && process.emitWarning(error)]
  let onFlushed: (() => void) | undefined
  const ready = channels.subscribe({ prefix: '' }, (message, channel) =>
    message ? local.emit(message) : channel === marker && onFlushed?.(),
  )
  const publish = (to: string, what: Message | null) => ready.then(() => channels.publish(to, what))
  ready.catch(warn)
  mq.on = (topic, listener, done) =>
    local.on(topic, listener, () => void ready.then(() => done?.(), done ?? warn))
  mq.emit = (message, done = warn) => {
    if (onFlushed) done(new Error('mqemitter is closed'))
    else publish(message.topic, message).then(() => done(), done)
  }
  mq.close = (done) => {
    // Once the marker is back, all earlier messages have been delivered. A gap can swallow it.
    const flushed = new Promise<void>((resolve) => setTimeout((onFlushed = resolve), 5_000).unref())
    publish(marker, null).catch(() => onFlushed?.())
    flushed.then(() => ready).then((one) => one.stop(), warn)
    void flushed.then(() => local.close(done))
  }
  return mq
}
