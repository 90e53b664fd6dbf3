/**
 * An object store in a bucket of S3, or of a service that imitates it. It uses AWS' SDK, an optional dependency, for the sake of
 * its credentials: variables, profiles, and the roles of ECS and EKS.
 */
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { env } from 'node:process'
import type * as Sdk from '@aws-sdk/client-s3'
import { machineClock } from '@conclave/runtime'
import type { ObjectStore, StoredObject } from '@conclave/storage'
import type { ArchivePlace } from '../url/archive-options.ts'
import { failure, unknownFailure } from '../sdk/failure.ts'
import { loadSdk } from '../sdk/load-sdk.ts'

type Bucket = Extract<ArchivePlace, { type: 's3' }>
type Permission = 'GetObject' | 'PutObject' | 'DeleteObject' | 'ListBucket'
type SdkError = Error & Partial<Pick<Sdk.S3ServiceException, '$metadata'>>

const offlineClasses: readonly unknown[] = ['GLACIER', 'DEEP_ARCHIVE']
const conflicts = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey']
const refusedCredentials = [
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
  'ExpiredToken',
  'InvalidToken',
  'Unauthorized',
]
/** Refused credentials are loaded again at most this often, since that can be a request to STS. */
const reloadMs = 5_000
/** How long credentials may hang after a request has timed out. It doubles each time, so that a slow source succeeds. */
const firstPatienceMs = 10_000
const maxPatienceMs = 160_000

export class S3ObjectStore implements ObjectStore {
  readonly #sdk = loadSdk('@aws-sdk/client-s3', 'a URL with s3://') as typeof Sdk
  readonly #bucket: Bucket
  #client: Sdk.S3Client
  #reloadedMs = -Infinity
  /** Set from a request's timeout until the client's lookup of credentials has ended. */
  #lookup: { readonly sinceMs: number } | undefined
  #patienceMs = firstPatienceMs
  /** Object Lock needs Content-MD5. It is sent only on demand, because Node has no MD5 in FIPS mode. */
  #sendsMd5 = false
  /** Ceph wants If-Match without quotes. The first conditional write that succeeds leaves only its own form. */
  #etagForms = [(etag: string) => etag, (etag: string) => etag.replaceAll('"', '')]

  constructor(bucket: Bucket) {
    this.#bucket = bucket
    this.#client = this.#newClient()
  }

  async get(key: string, signal?: AbortSignal): Promise<Uint8Array | null> {
    return (await this.getVersioned(key, signal))?.bytes ?? null
  }

  getVersioned(key: string, signal?: AbortSignal): ReturnType<ObjectStore['getVersioned']> {
    return this.#request('GetObject', signal, ['NoSuchKey'], async (options) => {
      const { Body, ETag = '' } = await this.#client.send(
        new this.#sdk.GetObjectCommand(this.#objectAt(key)),
        options,
      )
      return { bytes: (await Body?.transformToByteArray()) ?? new Uint8Array(), version: ETag }
    })
  }

  async put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.#write(key, bytes, undefined, signal)
  }

  async swap(
    key: string,
    bytes: Uint8Array,
    version: string | null,
    signal?: AbortSignal,
  ): Promise<string | null> {
    if (version === null) return this.#write(key, bytes, { IfNoneMatch: '*' }, signal)
    for (const form of this.#etagForms) {
      const written = await this.#write(key, bytes, { IfMatch: form(version) }, signal)
      if (written === null) continue
      this.#etagForms = [form]
      return written
    }
    return null
  }

  async list(folder: string, maxCount = Infinity, signal?: AbortSignal): Promise<StoredObject[]> {
    const { prefix } = this.#bucket
    const objects: StoredObject[] = []
    const query = { Prefix: prefix + folder, MaxKeys: Math.min(maxCount, 1_000) }
    for await (const { Contents = [] } of this.#pages(query, signal)) {
      for (const { Key = '', Size = 0, StorageClass } of Contents) {
        const object = { key: Key.slice(prefix.length), bytes: Size }
        objects.push(
          offlineClasses.includes(StorageClass) ? { ...object, isOffline: true } : object,
        )
      }
      if (objects.length >= maxCount) break
    }
    return objects
  }

  async folders(folder: string, signal?: AbortSignal): Promise<string[]> {
    const names: string[] = []
    const query = { Prefix: this.#bucket.prefix + folder, Delimiter: '/' }
    for await (const { CommonPrefixes = [] } of this.#pages(query, signal))
      names.push(...CommonPrefixes.map(({ Prefix = '' }) => posix.basename(Prefix)))
    return names
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const command = new this.#sdk.DeleteObjectCommand(this.#objectAt(key))
    await this.#request('DeleteObject', signal, ['NoSuchKey'], (options) =>
      this.#client.send(command, options),
    )
  }

  close(): void {
    this.#client.destroy()
  }

  #newClient(changes: object = {}): Sdk.S3Client {
    const { region, addressing } = this.#bucket
    const endpoint =
      this.#bucket.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'])
    return new this.#sdk.S3Client({
      ...(endpoint && { endpoint }),
      forcePathStyle: addressing === undefined ? Boolean(endpoint) : addressing === 'path',
      region: region ?? (env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1'),
      followRegionRedirects: true,
      // Several imitations refuse the SDK's checksums. Every object has its own.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      ...changes,
    })
  }

  async *#pages(
    query: Omit<Sdk.ListObjectsV2Request, 'Bucket'>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Sdk.ListObjectsV2Output> {
    let ContinuationToken: string | undefined
    do {
      const input = { Bucket: this.#bucket.bucket, ...query, ContinuationToken }
      const page = await this.#request('ListBucket', signal, [], (options) =>
        this.#client.send(new this.#sdk.ListObjectsV2Command(input), options),
      )
      yield page ?? {}
      ContinuationToken = page?.IsTruncated === true ? page.NextContinuationToken : undefined
    } while (ContinuationToken !== undefined)
  }

  /** Returns the ETag, or `null` if the condition does not hold. */
  async #write(
    key: string,
    Body: Uint8Array,
    condition: Pick<Sdk.PutObjectRequest, 'IfMatch' | 'IfNoneMatch'> | undefined,
    signal: AbortSignal | undefined,
  ): Promise<string | null> {
    const written = await this.#request(
      'PutObject',
      signal,
      condition ? conflicts : [],
      (options) => {
        const ContentMD5 = this.#sendsMd5
          ? createHash('md5').update(Body).digest('base64')
          : undefined
        const input = { ...this.#objectAt(key), Body, ContentMD5, ...condition }
        return this.#client.send(new this.#sdk.PutObjectCommand(input), options)
      },
    )
    return written?.ETag ?? null
  }

  #objectAt(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket.bucket, Key: this.#bucket.prefix + key }
  }

  /** Returns `null` for an error with one of the `expected` names. */
  async #request<T>(
    permission: Permission,
    signal: AbortSignal | undefined,
    expected: readonly string[],
    send: (options: { abortSignal?: AbortSignal }) => Promise<T>,
  ): Promise<T | null> {
    for (let isRetry = false; ; isRetry = true) {
      const onTimeout = (): void => this.#maybeDropLookup()
      signal?.addEventListener('abort', onTimeout)
      try {
        return await send(signal ? { abortSignal: signal } : {})
      } catch (thrown) {
        const error = thrown as SdkError
        if (expected.includes(error.name)) return null
        if (this.#adaptTo(error) && !isRetry) continue
        throw failure(this.#adviceFor(error, permission), error, error.$metadata?.httpStatusCode)
      } finally {
        signal?.removeEventListener('abort', onTimeout)
      }
    }
  }

  /** Replaces a client whose credentials hang. The SDK lets all requests wait for one lookup, longer than a lease. */
  #maybeDropLookup(): void {
    if (this.#lookup === undefined) {
      const lookup = (this.#lookup = { sinceMs: machineClock.nowMs() })
      const onEnded = (): void => {
        if (this.#lookup !== lookup) return
        this.#lookup = undefined
        this.#patienceMs = firstPatienceMs
      }
      this.#client.config.credentials().then(onEnded, onEnded)
    } else if (machineClock.nowMs() - this.#lookup.sinceMs >= this.#patienceMs) {
      this.#patienceMs = Math.min(2 * this.#patienceMs, maxPatienceMs)
      this.#reload()
    }
  }

  #reload(): void {
    this.#reloadedMs = machineClock.nowMs()
    this.#lookup = undefined
    // The SDK reads a profile only once, but an agent may have renewed its file. The connections stay.
    const { requestHandler } = this.#client.config
    this.#client = this.#newClient({ ignoreCache: true, requestHandler })
  }

  /** Returns true if the request may succeed now. */
  #adaptTo({ name, message }: SdkError): boolean {
    if (/content-?md5/i.test(name + message)) return (this.#sendsMd5 = true)
    if (![...refusedCredentials, 'AccessDenied', 'CredentialsProviderError'].includes(name))
      return false
    if (machineClock.nowMs() - this.#reloadedMs >= reloadMs) this.#reload()
    return name !== 'CredentialsProviderError'
  }

  #adviceFor({ name, message, $metadata }: SdkError, permission: Permission): string {
    if (refusedCredentials.includes(name))
      return `the credentials are refused (${name}): check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the region`
    switch (name) {
      case 'NoSuchBucket':
        return `the bucket ${this.#bucket.bucket} does not exist: create it, or correct its name`
      case 'AccessDenied': {
        // Without the second permission, S3 does not say that an object is missing.
        const usual = `s3:${permission}${permission === 'GetObject' ? ' and s3:ListBucket' : ''}`
        // The server may name one of KMS or STS.
        const [named = usual] = /(?<=to perform:? )\w+:\w+/.exec(message) ?? []
        return `access is denied: allow ${named}`
      }
      case 'CredentialsProviderError':
        return 'there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the service a role'
      case 'InvalidObjectState':
        return 'an object is archived: restore it, and remove the rule that has moved it'
      default:
        return unknownFailure(permission, $metadata?.httpStatusCode)
    }
  }
}
