// A Hocuspocus extension that shares edits, awareness and stateless messages between processes.
// Every process that has a document open stores it, so wrap your `onStoreDocument` in `app.lock`.
// What one process lacks of a document must fit into one message of 16 MiB.
import { randomUUID } from 'node:crypto'
import type { Document, Extension } from '@hocuspocus/server'
import type { App } from 'conclave/recipes'
import { applyAwarenessUpdate, encodeAwarenessUpdate } from 'y-protocols/awareness'
import { applyUpdate, encodeStateAsUpdate, encodeStateVector } from 'yjs'

interface Message {
  from: string
  to?: string
  update?: Uint8Array
  awareness?: Uint8Array
  stateless?: string
  /** What the sender has. The receiver answers with the rest. */
  vector?: Uint8Array
}

type Send = (message: Omit<Message, 'from'>) => void

export function sharedDocuments(app: App): Extension {
  const senders = new WeakMap<Document, Send>()
  return {
    afterLoadDocument: async ({ document }) => senders.set(document, await share(app, document)),
    beforeBroadcastStateless: async ({ document, payload }) =>
      senders.get(document)?.({ stateless: payload }),
  }
}

async function share(app: App, document: Document): Promise<Send> {
  const channels = app.channels<Message>('hocuspocus', { direct: true })
  const [me, unloaded, { name, awareness }] = [randomUUID(), new AbortController(), document]
  let isLoading = true
  let retry: NodeJS.Timeout | undefined
  let onAnswer: (() => void) | undefined

  function send(message: Omit<Message, 'from'>): void {
    channels.publish(name, { ...message, from: me }).catch((error: unknown) => {
      const { code } = error as { code?: string }
      if (unloaded.signal.aborted || code === 'SESSION_CLOSED') return
      // A refused message is no gap for the others, so its sender has to make up for it.
      if (code === 'BUSY' || code === 'TIMEOUT') retry ??= setTimeout(sync, 1_000).unref()
      else process.emitWarning(error as Error)
    })
  }
  const state = () => ({
    vector: encodeStateVector(document),
    awareness: encodeAwarenessUpdate(awareness, [...awareness.getStates().keys()]),
  })
  function sync(): void {
    clearTimeout(retry)
    retry = undefined
    if (!unloaded.signal.aborted) send(state())
  }
  function receive({ from, to, update, awareness: states, stateless, vector }: Message): void {
    if (from === me || (to && to !== me)) return
    // Hocuspocus stores after an update with a truthy origin, which would keep an unused document open.
    if (update)
      applyUpdate(document, update, (isLoading || document.getConnectionsCount() > 0) && me)
    if (states) applyAwarenessUpdate(awareness, states, me)
    if (stateless !== undefined)
      document.getConnections().forEach((one) => one.sendStateless(stateless))
    // The first answer carries our own vector, so that both sides catch up.
    if (vector)
      send({ to: from, update: encodeStateAsUpdate(document, vector), ...(!to && state()) })
    if (to) onAnswer?.()
  }

  document.on('destroy', () => unloaded.abort())
  await channels.subscribe(name, receive, { onGap: sync, signal: unloaded.signal })
  document.on('update', (update, origin) => origin !== me && origin !== false && send({ update }))
  awareness.on('update', (changes: Record<string, number[]>, origin: unknown) => {
    if (origin !== me)
      send({ awareness: encodeAwarenessUpdate(awareness, Object.values(changes).flat()) })
  })

  // Another process may have edits that are not stored yet. Wait for them, but not for long.
  const answered = new Promise<void>((resolve) => setTimeout((onAnswer = resolve), 5_000).unref())
  sync()
  if ((await channels.subscriberCount(name).catch(() => 1)) > 1) await answered
  isLoading = false
  return send
}
