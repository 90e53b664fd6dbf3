/** Tests whether this process can reach a replica through their database, and whether that replica admits its site. */
import { once } from 'node:events'
import { mailboxAddressOf, messageOf } from '@conclave/core/internal'
import { ClientTunnel } from '../../client/client-tunnel.ts'
import { locationOf } from '../../archive/using-archive.ts'

/** The result of `checkMailbox`. */
export interface MailboxCheck {
  /** Why not even a script could connect; `undefined` if one could. */
  readonly failure?: string
  /** Why this process could be neither a replica nor a worker, with the remedy; `undefined` if it could. */
  readonly whyGuest?: string | undefined
}

/** Opens a connection without a handshake, so it needs no secret. Returns `undefined` if `url` is no database. */
export async function checkMailbox(
  url: string,
  directoryId: string,
  { signal, timeoutMs }: { readonly signal: AbortSignal; readonly timeoutMs: number },
): Promise<MailboxCheck | undefined> {
  const { place } = locationOf(url)
  if (place.type !== 'postgres') return undefined
  let whyGuest: string | undefined
  const tunnel = new ClientTunnel(place, {
    standing: 'guest',
    onAccepted: (why) => (whyGuest = why),
  })
  const socket = tunnel.dial(mailboxAddressOf(directoryId), 'probe')
  const late = AbortSignal.timeout(timeoutMs)
  try {
    await (socket && once(socket, 'connect', { signal: AbortSignal.any([signal, late]) }))
    return { whyGuest }
  } catch (error) {
    signal.throwIfAborted()
    return { failure: late.aborted ? 'its mailbox does not answer' : messageOf(error) }
  } finally {
    socket?.destroy()
    tunnel.close()
  }
}
