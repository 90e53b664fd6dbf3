/** An object store in a container of Azure Blob Storage. It uses Azure's SDK, an optional dependency. The version of a blob is its ETag. */
import { posix } from 'node:path'
import { env } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type * as Identity from '@azure/identity'
import type * as Sdk from '@azure/storage-blob'
import { CoordinationError } from '@conclave/core/internal'
import type { ObjectStore, StoredObject } from '@conclave/storage'
import type { ArchivePlace } from '../url/archive-options.ts'
import { AzureTokens } from './azure-tokens.ts'
import { failure, unknownFailure } from '../sdk/failure.ts'
import { loadSdk } from '../sdk/load-sdk.ts'

type Container = Extract<ArchivePlace, { type: 'az' }>

/** The default delay of 4 s would use up the time limit of a request. */
const clientOptions = { retryOptions: { maxTries: 3, retryDelayInMs: 200 } }
const credentialsAdvice =
  'check AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or the identity of the service'

export class AzureObjectStore implements ObjectStore {
  readonly #client: Sdk.ContainerClient
  readonly #container: Container
  readonly #closed = new AbortController()

  constructor(container: Container) {
    this.#container = container
    try {
      this.#client = serviceOf(container, this.#closed.signal).getContainerClient(
        container.container,
      )
    } catch (error) {
      if (error instanceof CoordinationError) throw error
      const advice = `the credentials for az:// are malformed: ${credentialsAdvice}`
      throw new CoordinationError('BAD_OPTION', failure(advice, error).message)
    }
  }

  async get(key: string, signal?: AbortSignal): Promise<Uint8Array | null> {
    return (await this.getVersioned(key, signal))?.bytes ?? null
  }

  getVersioned(key: string, signal?: AbortSignal): ReturnType<ObjectStore['getVersioned']> {
    return this.#request('Get Blob', ['BlobNotFound'], async () => {
      // The SDK rejects an answer without an ETag.
      const found = await this.#blobAt(key).download(0, undefined, cancelledBy(signal))
      const bytes = await buffer(found.readableStreamBody as NodeJS.ReadableStream)
      return { bytes, version: found.etag as string }
    })
  }

  async put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.#request('Put Blob', [], () => this.#upload(key, bytes, cancelledBy(signal)))
  }

  async swap(
    key: string,
    bytes: Uint8Array,
    version: string | null,
    signal?: AbortSignal,
  ): Promise<string | null> {
    const conditions = version === null ? { ifNoneMatch: '*' } : { ifMatch: version }
    const conflicts = ['ConditionNotMet', 'BlobAlreadyExists', 'BlobNotFound']
    const options = { conditions, ...cancelledBy(signal) }
    const written = await this.#request('Put Blob', conflicts, () =>
      this.#upload(key, bytes, options),
    )
    return written?.etag ?? null
  }

  async list(folder: string, maxCount = Infinity, signal?: AbortSignal): Promise<StoredObject[]> {
    const { prefix } = this.#container
    const objects: StoredObject[] = []
    await this.#request('List Blobs', [], async () => {
      const blobs = this.#client.listBlobsFlat({ prefix: prefix + folder, ...cancelledBy(signal) })
      for await (const { segment } of blobs.byPage({ maxPageSize: Math.min(maxCount, 1_000) })) {
        for (const { name, properties } of segment.blobItems) {
          const object = { key: name.slice(prefix.length), bytes: properties.contentLength ?? 0 }
          objects.push(
            properties.accessTier === 'Archive' ? { ...object, isOffline: true } : object,
          )
        }
        if (objects.length >= maxCount) return
      }
    })
    return objects
  }

  async folders(folder: string, signal?: AbortSignal): Promise<string[]> {
    const names: string[] = []
    const options = { prefix: this.#container.prefix + folder, ...cancelledBy(signal) }
    await this.#request('List Blobs', [], async () => {
      for await (const { kind, name } of this.#client.listBlobsByHierarchy('/', options))
        if (kind === 'prefix') names.push(posix.basename(name))
    })
    return names
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    await this.#request('Delete Blob', ['BlobNotFound'], () =>
      this.#blobAt(key).delete(cancelledBy(signal)),
    )
  }

  /** In a hierarchical namespace, a directory is a blob, which can be deleted only while it is empty. */
  deleteFolder(folder: string, signal?: AbortSignal): Promise<void> {
    return this.delete(folder.slice(0, -1), signal)
  }

  close(): void {
    // All clients of the SDK share their connections, and idle ones keep no process alive.
    this.#closed.abort()
  }

  #blobAt(key: string): Sdk.BlockBlobClient {
    return this.#client.getBlockBlobClient(this.#container.prefix + key)
  }

  #upload(
    key: string,
    bytes: Uint8Array,
    options: Sdk.BlockBlobUploadOptions,
  ): Promise<Sdk.BlockBlobUploadResponse> {
    // Of any other view, the SDK sends the whole underlying buffer.
    const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    return this.#blobAt(key).upload(body, body.length, options)
  }

  /** Returns `null` for an error with one of the `expected` codes. */
  async #request<T>(
    operation: string,
    expected: readonly string[],
    send: () => Promise<T>,
  ): Promise<T | null> {
    try {
      return await send()
    } catch (thrown) {
      const error = thrown as Sdk.RestError
      const code = error.response?.headers.get('x-ms-error-code') ?? error.code ?? error.name
      if (expected.includes(code)) return null
      throw failure(this.#adviceFor(operation, code, error.statusCode), error, error.statusCode)
    }
  }

  #adviceFor(operation: string, code: string, status: number | undefined): string {
    if (code === 'ContainerNotFound')
      return `the container ${this.#container.container} does not exist: create it, or correct its name`
    if (code === 'BlobArchived')
      return 'a blob is in the archive tier: rehydrate it, and remove the rule that has moved it'
    if (code === 'AuthorizationPermissionMismatch')
      return 'access is denied: assign the role Storage Blob Data Contributor on the container'
    if (status === 401 || status === 403)
      return `the credentials are refused: ${credentialsAdvice}, and the firewall of the account`
    if (/Credential|Authentication/.test(code))
      return `the credentials are refused or missing: ${credentialsAdvice}`
    return unknownFailure(operation, status)
  }
}

/** Takes the variables of Azure's command line, unless they name another account, and otherwise the default identity. */
function serviceOf({ account, endpoint }: Container, closed: AbortSignal): Sdk.BlobServiceClient {
  const sdk = loadSdk('@azure/storage-blob', 'a URL with az://') as typeof Sdk
  const { BlobServiceClient: Client } = sdk
  const variable = (name: string): string => env[`AZURE_STORAGE_${name}`]?.trim() ?? ''
  const url = endpoint ?? `https://${account}.blob.core.windows.net`
  const connection = variable('CONNECTION_STRING')
  const connected = connection ? Client.fromConnectionString(connection, clientOptions) : undefined
  if (connected?.accountName === account) {
    if (endpoint === undefined) return connected
    return new Client(url + new URL(connected.url).search, connected.credential, clientOptions)
  }
  if (['', account].includes(variable('ACCOUNT'))) {
    const [key, token] = [variable('KEY'), variable('SAS_TOKEN').replace(/^\?/, '')]
    if (key) return new Client(url, new sdk.StorageSharedKeyCredential(account, key), clientOptions)
    if (token) return new Client(`${url}?${token}`, undefined, clientOptions)
  }
  const user = `a URL with az:// and no AZURE_STORAGE_KEY for the account ${account}`
  const { DefaultAzureCredential } = loadSdk('@azure/identity', user) as typeof Identity
  return new Client(url, new AzureTokens(new DefaultAzureCredential(), closed), clientOptions)
}

function cancelledBy(abortSignal: AbortSignal | undefined): { abortSignal?: AbortSignal } {
  return abortSignal ? { abortSignal } : {}
}
