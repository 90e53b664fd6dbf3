// An extension for Hocuspocus 3 and 4 that shares edits, awareness and stateless messages between processes.
// Each process stores the document after the edits of its own users, so wrap your `onStoreDocument` in `app.lock`.
// What one process lacks of a document must fit into one message of 16 MiB.
import { randomUUID } from 'node:crypto'
import type { Document, Extension, onLoadDocumentPayload } from '@hocuspocus/server'
import type { App } from 'conclave'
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

interface Sharing {
  send(message: Omit<Message, 'from'>): void
  onLoaded(): void
}

/** Hocuspocus 3 does not destroy a document whose loading has failed. */
const loadingMs = 60_000

export function sharedDocuments(app: App): Extension {
  const all = new WeakMap<Document, Sharing>()
  return {
    // Ask the other processes before the database is read. One that closes the document meanwhile has saved it by then.
    priority: 1_000,
    onLoadDocument: async (loading) => void all.set(loading.document, await share(app, loading)),
    afterLoadDocument: async ({ document }) => all.get(document)?.onLoaded(),
    beforeBroadcastStateless: async ({ document, payload }) =>
      all.get(document)?.send({ stateless: payload }),
  }
}

/** Returns the origins of an edit that another process stores, and of one that this process must store too. */
function originsOf({ requestHeaders, context }: onLoadDocumentPayload): [unknown, unknown] {
  const isVersion4 = requestHeaders instanceof Headers
  return [isVersion4 && { source: 'redis' }, { source: 'local', context: context as unknown }]
}

async function share(app: App, loading: onLoadDocumentPayload): Promise<Sharing> {
  const [{ document }, [relayed, repaired]] = [loading, originsOf(loading)]
  const channels = app.channels<Message>('hocuspocus', { direct: true })
  const [me, unloaded, { name, awareness }] = [randomUUID(), new AbortController(), document]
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
    // After a gap, each side may have overwritten what the other had stored. A store would keep an unused document open.
    const isRepair = to !== undefined && document.getConnectionsCount() > 0
    if (update) applyUpdate(document, update, isRepair ? repaired : relayed)
    if (states) applyAwarenessUpdate(awareness, states, me)
    if (stateless !== undefined)
      document.getConnections().forEach((one) => one.sendStateless(stateless))
    // The first answer carries our own vector, so that both sides catch up.
    if (vector)
      send({ to: from, update: encodeStateAsUpdate(document, vector), ...(!to && state()) })
    if (to) onAnswer?.()
  }

  function onLoaded(): void {
    clearTimeout(failure)
    document.on(
      'update',
      (update, origin) => origin !== relayed && origin !== repaired && send({ update }),
    )
    awareness.on('update', (changes: Record<string, number[]>, origin: unknown) => {
      if (origin !== me)
        send({ awareness: encodeAwarenessUpdate(awareness, Object.values(changes).flat()) })
    })
    sync()
  }

  const failure = setTimeout(() => unloaded.abort(), loadingMs).unref()
  document.on('destroy', () => unloaded.abort())
  await channels.subscribe(name, receive, { onGap: sync, signal: unloaded.signal })
  // Another process may have edits that are not stored yet. Wait for them, but not for long.
  const answered = new Promise<void>((resolve) => setTimeout((onAnswer = resolve), 5_000).unref())
  sync()
  if ((await channels.subscriberCount(name).catch(() => 1)) > 1) await answered
  return { send, onLoaded }
}
