/**
 * An object store in a bucket of Google Cloud Storage, through its JSON API. The version of an object is its generation. Google's
 * library, an optional dependency, finds the Application Default Credentials.
 */
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { env } from 'node:process'
import { TransientError, type ObjectStore, type StoredObject } from '@conclave/storage'
import type * as Sdk from 'google-auth-library'
import type { ArchivePlace } from '../url/archive-options.ts'
import { failure, unknownFailure } from '../sdk/failure.ts'
import { loadSdk } from '../sdk/load-sdk.ts'

type Bucket = Extract<ArchivePlace, { type: 'gs' }>

interface Request {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** Without it, the request is for the collection of objects. */
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: Uint8Array
  /** The status for which the result is `null`. */
  readonly expected?: number
}

interface Answer {
  readonly headers: Headers
  readonly body: Buffer
}

interface ListPage {
  readonly items?: readonly { readonly name: string; readonly size?: string }[]
  readonly prefixes?: readonly string[]
  readonly nextPageToken?: string
}

const scopes = 'https://www.googleapis.com/auth/devstorage.read_write'
const credentialsAdvice =
  'check GOOGLE_APPLICATION_CREDENTIALS, or the service account of the service'

export class GoogleObjectStore implements ObjectStore {
  readonly #sdk = loadSdk('google-auth-library', 'a URL with gs://') as typeof Sdk
  readonly #bucket: Bucket
  /** Dropped when its credentials fail, so that a renewed key file is read. */
  #auth: Sdk.GoogleAuth | undefined

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  async get(key: string, signal?: AbortSignal): Promise<Uint8Array | null> {
    return (await this.getVersioned(key, signal))?.bytes ?? null
  }

  async getVersioned(key: string, signal?: AbortSignal): ReturnType<ObjectStore['getVersioned']> {
    const found = await this.#onObject({ method: 'GET', key, query: { alt: 'media' } }, signal)
    return (
      found && { bytes: found.body, version: generationOf(found.headers.get('x-goog-generation')) }
    )
  }

  async put(key: string, body: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.#send({ method: 'POST', query: this.#uploadTo(key), body }, signal)
  }

  async swap(
    key: string,
    body: Uint8Array,
    version: string | null,
    signal?: AbortSignal,
  ): Promise<string | null> {
    const query = { ...this.#uploadTo(key), ifGenerationMatch: version ?? '0' }
    const written = await this.#send({ method: 'POST', query, body, expected: 412 }, signal)
    return written && generationOf((jsonIn(written) as { generation?: string }).generation)
  }

  async list(folder: string, maxCount = Infinity, signal?: AbortSignal): Promise<StoredObject[]> {
    const { prefix } = this.#bucket
    const objects: StoredObject[] = []
    const query = { prefix: prefix + folder, maxResults: String(Math.min(maxCount, 1_000)) }
    for await (const { items = [] } of this.#pages(query, signal)) {
      for (const { name, size = 0 } of items)
        objects.push({ key: name.slice(prefix.length), bytes: Number(size) })
      if (objects.length >= maxCount) break
    }
    return objects
  }

  async folders(folder: string, signal?: AbortSignal): Promise<string[]> {
    const names: string[] = []
    const query = { prefix: this.#bucket.prefix + folder, delimiter: '/' }
    for await (const { prefixes = [] } of this.#pages(query, signal))
      names.push(...prefixes.map((one) => posix.basename(one)))
    return names
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    await this.#onObject({ method: 'DELETE', key }, signal)
  }

  close(): void {
    // The idle connections of `fetch` keep no process alive.
  }

  async *#pages(given: Request['query'], signal?: AbortSignal): AsyncGenerator<ListPage> {
    const fields = 'items(name,size),prefixes,nextPageToken'
    let pageToken: string | undefined
    do {
      const query = { ...given, fields, ...(pageToken && { pageToken }) }
      const answer = await this.#send({ method: 'GET', query }, signal)
      const page = jsonIn(answer as Answer) as ListPage
      yield page
      pageToken = page.nextPageToken
    } while (pageToken)
  }

  #uploadTo(key: string): Record<string, string> {
    return { uploadType: 'media', name: this.#bucket.prefix + key }
  }

  /** Returns `null` if the object is missing. A missing bucket has the same status, but also fails a list. */
  async #onObject(
    request: Request & { readonly key: string },
    signal?: AbortSignal,
  ): Promise<Answer | null> {
    const answer = await this.#send({ ...request, expected: 404 }, signal)
    if (answer === null) await this.list(request.key, 1, signal)
    return answer
  }

  async #send(request: Request, signal: AbortSignal | null = null): Promise<Answer | null> {
    const { method, body = null, expected } = request
    const headers = await this.#authorization(signal)
    if (body !== null) headers.set('content-type', 'application/octet-stream')
    const onBroken = (error: unknown): never => {
      throw new TransientError(failure(unknownFailure(method, undefined), error).message)
    }
    const response = await fetch(this.#urlOf(request), { method, headers, body, signal }).catch(
      onBroken,
    )
    const answer = {
      headers: response.headers,
      body: Buffer.from(await response.arrayBuffer().catch(onBroken)),
    }
    const { ok, status } = response
    if (ok) return answer
    if (status === expected) return null
    if (status === 401) this.#auth = undefined
    const error = failure(this.#adviceFor(method, status), messageIn(answer), status)
    // The SDKs of the other clouds repeat such requests themselves.
    throw status === 408 || status >= 500 ? new TransientError(error.message) : error
  }

  async #authorization(signal: AbortSignal | null): Promise<Headers> {
    const file = env['GOOGLE_APPLICATION_CREDENTIALS']
    // The library would print the value, which is often the key itself.
    if (this.#auth === undefined && file && !existsSync(file))
      throw new Error(
        'GOOGLE_APPLICATION_CREDENTIALS names no file: set it to the path of the key file, not to its content',
      )
    // The library has no time limit, and lets all later calls wait for a request that hangs.
    const dropAuth = (): void => void (this.#auth = undefined)
    signal?.addEventListener('abort', dropAuth)
    try {
      // No request needs the project. Without one, the library looks it up, which a federated identity may not do.
      this.#auth ??= new this.#sdk.GoogleAuth({ scopes, projectId: 'unused' })
      return new Headers(await this.#auth.getRequestHeaders())
    } catch (error) {
      dropAuth()
      // The library remembers for ever that the metadata server was not up yet, as in the first seconds of a pod.
      this.#sdk.gcpMetadata.resetIsAvailableCache()
      throw failure(`the credentials are refused or missing: ${credentialsAdvice}`, error)
    } finally {
      signal?.removeEventListener('abort', dropAuth)
    }
  }

  #urlOf({ method, key, query }: Request): string {
    const { endpoint = 'https://storage.googleapis.com', bucket, prefix } = this.#bucket
    const api = endpoint.replace(/\/+$/, '') + (method === 'POST' ? '/upload' : '')
    const object = key === undefined ? '' : `/${encodeURIComponent(prefix + key)}`
    return `${api}/storage/v1/b/${bucket}/o${object}?${new URLSearchParams(query).toString()}`
  }

  #adviceFor(method: string, status: number): string {
    switch (status) {
      case 401:
        return `the credentials are refused: ${credentialsAdvice}`
      case 403:
        return 'access is denied: grant roles/storage.objectUser on the bucket'
      case 404:
        return `the bucket ${this.#bucket.bucket} does not exist: create it, or correct its name`
      default:
        return unknownFailure(method, status)
    }
  }
}

/** Without this check, the next write would have an empty condition. */
function generationOf(given: string | null | undefined): string {
  if (given) return given
  throw new Error(
    'the answer lacks the generation of the object: check the endpoint, and any proxy',
  )
}

function jsonIn({ body }: Answer): unknown {
  return JSON.parse(body.toString())
}

/** The error of a download is plain text. */
function messageIn(answer: Answer): string {
  try {
    return (jsonIn(answer) as { error: { message: string } }).error.message.trim()
  } catch {
    return answer.body.toString()
  }
}
