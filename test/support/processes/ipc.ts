/** The service's end of the messages between a service and its parent process (service-process.ts). */

export interface ToService<Request> {
  readonly number: number
  readonly request: Request
}

export type ToParent =
  | { readonly type: 'notice'; readonly notice: unknown }
  | { readonly type: 'answer'; readonly number: number; readonly value: unknown }
  | { readonly type: 'error'; readonly number: number; readonly message: string }

function send(message: ToParent): void {
  if (process.connected) process.send?.(message, () => undefined)
}

/** Sends a notice to the parent, without a request. */
export function tell(notice: unknown): void {
  send({ type: 'notice', notice })
}

/** Answers the parent's requests from now on. The process ends when its parent does. */
export function answerRequests(answer: (request: never) => unknown): void {
  process.on('message', (message) => {
    const { number, request } = message as ToService<never>
    void Promise.resolve()
      .then(() => answer(request))
      .then(
        (value) => send({ type: 'answer', number, value }),
        (error: unknown) => {
          const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
          send({ type: 'error', number, message: why })
        },
      )
  })
  process.on('disconnect', () => process.exit(1))
}
