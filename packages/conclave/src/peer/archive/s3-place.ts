/**
 * A place in a bucket of S3, or of a service that imitates it. It uses AWS' SDK, an optional dependency, for the sake of
 * its credentials: variables, profiles, and the roles of ECS and EKS.
 */
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { argv, env } from 'node:process'
import type * as Sdk from '@aws-sdk/client-s3'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import type { Place, StoredObject } from '@conclave/storage'
import type { ArchivePlace } from '../../options/archive-options.ts'

type Bucket = Extract<ArchivePlace, { type: 's3' }>
type Permission = 'GetObject' | 'PutObject' | 'DeleteObject' | 'ListBucket'

const sdkName = '@aws-sdk/client-s3'

/** Loads the SDK from the application, in a way that bundlers do not follow. Throws `BAD_OPTION` if it is missing. */
function loadSdk(): typeof Sdk {
  for (const from of [argv[1] ?? '', 'package.json']) {
    const require = createRequire(resolve(from))
    try {
      require.resolve(sdkName)
    } catch {
      continue
    }
    return require(sdkName) as typeof Sdk
  }
  throw new CoordinationError(
    'BAD_OPTION',
    `a backup at s3:// needs the package ${sdkName}: run \`npm install ${sdkName}\``,
  )
}

export class S3Place implements Place {
  readonly #sdk = loadSdk()
  readonly #client: Sdk.S3Client
  readonly #bucket: Bucket

  constructor(bucket: Bucket) {
    const endpoint = bucket.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'])
    this.#bucket = bucket
    this.#client = new this.#sdk.S3Client({
      ...(endpoint && { endpoint, forcePathStyle: true }),
      region: bucket.region ?? (env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1'),
      followRegionRedirects: true,
      // Several imitations refuse the SDK's checksums. Every object has its own.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    })
  }

  async get(key: string, signal?: AbortSignal): Promise<Uint8Array | null> {
    return (await this.getVersioned(key, signal))?.bytes ?? null
  }

  getVersioned(key: string, signal?: AbortSignal): ReturnType<Place['getVersioned']> {
    return this.#request('GetObject', signal, ['NoSuchKey'], async (options) => {
      const { Body, ETag = '' } = await this.#client.send(
        new this.#sdk.GetObjectCommand(this.#objectAt(key)),
        options,
      )
      return { bytes: (await Body?.transformToByteArray()) ?? new Uint8Array(), version: ETag }
    })
  }

  async put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const command = new this.#sdk.PutObjectCommand({ ...this.#objectAt(key), Body: bytes })
    await this.#request('PutObject', signal, [], (options) => this.#client.send(command, options))
  }

  async swap(
    key: string,
    bytes: Uint8Array,
    version: string | null,
    signal?: AbortSignal,
  ): Promise<string | null> {
    const condition = version === null ? { IfNoneMatch: '*' } : { IfMatch: version }
    const command = new this.#sdk.PutObjectCommand({
      ...this.#objectAt(key),
      Body: bytes,
      ...condition,
    })
    const conflicts = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey']
    return (
      (
        await this.#request('PutObject', signal, conflicts, (options) =>
          this.#client.send(command, options),
        )
      )?.ETag ?? null
    )
  }

  async list(folder: string, maxCount = Infinity, signal?: AbortSignal): Promise<StoredObject[]> {
    const { bucket: Bucket, prefix } = this.#bucket
    const objects: StoredObject[] = []
    let ContinuationToken: string | undefined
    do {
      const command = new this.#sdk.ListObjectsV2Command({
        Bucket,
        Prefix: prefix + folder,
        MaxKeys: Math.min(maxCount, 1_000),
        ContinuationToken,
      })
      const page = await this.#request('ListBucket', signal, [], (options) =>
        this.#client.send(command, options),
      )
      for (const { Key = '', Size = 0 } of page?.Contents ?? [])
        objects.push({ key: Key.slice(prefix.length), bytes: Size })
      ContinuationToken = page?.IsTruncated === true ? page.NextContinuationToken : undefined
    } while (ContinuationToken !== undefined && objects.length < maxCount)
    return objects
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
    try {
      return await send(signal ? { abortSignal: signal } : {})
    } catch (error) {
      if (expected.includes((error as Error).name)) return null
      // No cause: the SDK's errors can hold the id of the key and the signed request.
      throw new Error(this.#describe(error as Error, permission))
    }
  }

  #describe(error: Error, permission: Permission): string {
    switch (error.name) {
      case 'NoSuchBucket':
        return `the bucket ${this.#bucket.bucket} does not exist: create it, or correct its name`
      case 'AccessDenied':
        // Without the second permission, S3 does not say that an object is missing.
        return `access is denied: allow s3:${permission}${permission === 'GetObject' ? ' and s3:ListBucket' : ''}`
      case 'CredentialsProviderError':
        return 'there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the service a role'
      case 'InvalidAccessKeyId':
      case 'SignatureDoesNotMatch':
      case 'ExpiredToken':
        return `the credentials are refused (${error.name}): check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the region`
      default:
        return `${permission} has failed (${messageOf(error) || ((error as NodeJS.ErrnoException).code ?? error.name)}): check the endpoint and the network`
    }
  }
}
