/** Calls the option `databasePassword` for the worker, because a function cannot cross threads. The worker limits the wait. */
import { messageOf } from '@conclave/core/internal'
import { callForPassword } from '../../archive/url/database-password.ts'
import { askPasswordOf, type PeerOptions } from '../../options/options.ts'
import type { PeerMessage, WorkerChannel } from './worker-channel.ts'

export function answerPassword(
  thread: WorkerChannel,
  options: PeerOptions,
  { number, login }: PeerMessage & { readonly type: 'ask-password' },
): void {
  const ask = askPasswordOf(options)
  if (ask === undefined) return
  void callForPassword(ask, login)
    .then(
      (password) => ({ password }),
      (error: unknown) => ({ failure: messageOf(error) }),
    )
    .then((reply) => thread.send({ type: 'password', number, reply }))
}
