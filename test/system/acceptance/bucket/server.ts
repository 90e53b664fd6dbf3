/** A real server that imitates S3, on loopback: `minio`, or with `S3_SERVER=seaweedfs` the program `weed`, from the PATH. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { until } from '../../../support/processes/waiting.ts'

const [accessKeyId, secretAccessKey] = ['conclave', 'the-secret-of-this-test']
export const credentials = {
  AWS_ACCESS_KEY_ID: accessKeyId,
  AWS_SECRET_ACCESS_KEY: secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
}
export const bucketName = 'backups'

export class Server {
  readonly endpoint: string
  readonly client: S3Client
  readonly #child: ChildProcess

  constructor(child: ChildProcess, port: number) {
    this.#child = child
    this.endpoint = `http://127.0.0.1:${port}`
    this.client = new S3Client({
      endpoint: this.endpoint,
      forcePathStyle: true,
      region: 'us-east-1',
      credentials: { accessKeyId, secretAccessKey },
      requestChecksumCalculation: 'WHEN_REQUIRED',
    })
  }

  /** Starts a server with one empty bucket. */
  static async start(folder: string): Promise<Server> {
    const [port = 0, ...others] = await freePorts(8)
    const data = join(folder, 'server')
    mkdirSync(data)
    const child =
      process.env['S3_SERVER'] === 'seaweedfs' ? seaweed(data, port, others) : minio(data, port)
    await once(child, 'spawn')
    const server = new Server(child, port)
    const create = (): Promise<boolean> =>
      server.client
        .send(new CreateBucketCommand({ Bucket: bucketName }), {
          abortSignal: AbortSignal.timeout(5_000),
        })
        .then(
          () => true,
          (error: unknown) => (error as Error).name === 'BucketAlreadyOwnedByYou',
        )
    await until('the server answers', create, 180_000).catch((error: unknown) => {
      server.stop()
      throw error
    })
    return server
  }

  urlOf(prefix: string, bucket = bucketName): string {
    return `s3://${bucket}/${prefix}?endpoint=${this.endpoint}`
  }

  /** Makes the server accept connections, and answer nothing, until the returned function is called. */
  freeze(): () => void {
    this.#child.kill('SIGSTOP')
    return () => this.#child.kill('SIGCONT')
  }

  stop(): void {
    this.client.destroy()
    this.#child.kill('SIGKILL')
  }
}

function minio(data: string, port: number): ChildProcess {
  const own = {
    MINIO_ROOT_USER: accessKeyId,
    MINIO_ROOT_PASSWORD: secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  }
  const args = [
    'server',
    data,
    '--address',
    `127.0.0.1:${port}`,
    '--certs-dir',
    `${data}-certs`,
    '--quiet',
  ]
  return spawn('minio', args, { stdio: 'ignore', env: { ...process.env, ...own } })
}

function seaweed(data: string, port: number, others: readonly number[]): ChildProcess {
  const identity = {
    name: 'test',
    credentials: [{ accessKey: accessKeyId, secretKey: secretAccessKey }],
    actions: ['Admin'],
  }
  writeFileSync(`${data}.json`, JSON.stringify({ identities: [identity] }))
  const names = [
    's3.port.grpc',
    ...['master', 'volume', 'filer'].flatMap((one) => [`${one}.port`, `${one}.port.grpc`]),
  ]
  const ports = names.map((name, index) => `-${name}=${others[index]}`)
  const own = [
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    '-master.telemetry=false',
    '-master.volumeSizeLimitMB=64',
    '-s3.port.iceberg=0',
  ]
  return spawn(
    'weed',
    [
      'server',
      `-dir=${data}`,
      '-s3',
      `-s3.port=${port}`,
      `-s3.config=${data}.json`,
      ...own,
      ...ports,
    ],
    { stdio: 'ignore' },
  )
}
