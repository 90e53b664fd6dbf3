/** A real server that imitates S3: `minio`, or with `S3_SERVER=seaweedfs` the program `weed`, from the PATH. */
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3'
import { bucketName, secrets, type Vendor } from './vendor.ts'

const [accessKeyId, secretAccessKey] = ['conclave', secrets.right]

export function s3ClientOf(endpoint: string): S3Client {
  return new S3Client({
    endpoint,
    forcePathStyle: true,
    region: 'us-east-1',
    credentials: { accessKeyId, secretAccessKey },
    requestChecksumCalculation: 'WHEN_REQUIRED',
  })
}

export function s3Server(folder: string, port: number, others: readonly number[]): Vendor {
  const data = join(folder, 'server')
  mkdirSync(data)
  const client = s3ClientOf(`http://127.0.0.1:${port}`)
  return {
    child:
      process.env['S3_SERVER'] === 'seaweedfs' ? seaweed(data, port, others) : minio(data, port),
    urlOf: (path, endpoint) => `s3://${path}?endpoint=${endpoint}`,
    credentialsOf: (secret) => ({
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secret,
      AWS_EC2_METADATA_DISABLED: 'true',
    }),
    createBucket: () =>
      client
        .send(new CreateBucketCommand({ Bucket: bucketName }), {
          abortSignal: AbortSignal.timeout(5_000),
        })
        .catch((error: unknown) => {
          if ((error as Error).name !== 'BucketAlreadyOwnedByYou') throw error
        }),
  }
}

export function minio(data: string, port: number, secret = secretAccessKey): ChildProcess {
  const own = {
    MINIO_ROOT_USER: accessKeyId,
    MINIO_ROOT_PASSWORD: secret,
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
