/** Builds the error for a failed request: our advice, and what the server or its SDK has said. */
import { env } from 'node:process'
import { messageOf } from '@conclave/core/internal'
import { StorageFullError, TransientError } from '@conclave/storage'

const maxDetailLength = 600
const secretVariable = /^(AWS|AZURE)_\w*(KEY|KEY_ID|SECRET|TOKEN|PASSWORD|CONNECTION_STRING)$/
const credentialForms = [
  /(?<=\b(?:credential|signature|sig|\w*token|accountkey)=)[^\s&;,'"]+/gi,
  /(?<=\b(?:Bearer|SharedKey) )\S{16,}/g,
  // Key ids of AWS, access tokens of Google, and JWTs.
  /\b(?:A[KS]IA[A-Z\d]{16}|ya29\.[\w.-]+|eyJ[\w.-]+)/g,
]

/** `status` is that of HTTP. The error has no cause, because those of the SDKs hold the signed request. */
export function failure(advice: string, said: unknown, status?: number): Error {
  const detail = withoutCredentials(detailOf(said)).replaceAll(/\s+/g, ' ').trim()
  const suffix = detail === '' ? '' : ` (${detail.slice(0, maxDetailLength)})`
  if (status === 507)
    return new StorageFullError(`the server's disk is full: free some space${suffix}`)
  return status === 429 || status === 503
    ? new TransientError(`the server is busy, or limits the rate of requests${suffix}`)
    : new Error(advice + suffix)
}

/** The advice for a failure that is not known. */
export function unknownFailure(request: string, status: number | undefined): string {
  return status === undefined
    ? `${request} has failed: check the endpoint and the network`
    : `${request} has failed with status ${status}: check the endpoint and the settings of the bucket`
}

/** `fetch` has the reason in the cause, and a failed connection to several addresses has only a code. */
function detailOf(said: unknown): string {
  const { cause, code = '' } = said as Partial<NodeJS.ErrnoException>
  const message = messageOf(said)
  return message === 'fetch failed' && cause ? detailOf(cause) : message || code
}

function withoutCredentials(text: string): string {
  // A shorter value is no secret, and would garble ordinary words.
  const secrets = Object.entries(env).flatMap(([name, value = '']) =>
    secretVariable.test(name) && value.length >= 8 ? [value] : [],
  )
  return [...secrets, ...credentialForms].reduce<string>(
    (rest, one) => rest.replaceAll(one, '…'),
    text,
  )
}
