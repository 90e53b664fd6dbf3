/**
 * The emulators of Google Cloud Storage and Azure Blob Storage: `fake-gcs-server` and `azurite-blob` from the PATH. They
 * and their SDKs run only in a network namespace that has loopback alone.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { BlobServiceClient, StorageSharedKeyCredential } from '@azure/storage-blob'
import { bucketName, secrets, type Vendor } from './vendor.ts'

export function assertIsolated(): void {
  const advice = 'run this in a network namespace of its own, as `.ci/run clouds` does'
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], advice)
}

/** Returns the variables with which Google's library exchanges `secret` for a token of this server. */
export function googleCredentials(
  folder: string,
  secret: string,
  tokens: Server,
): Record<string, string> {
  const token = join(mkdtempSync(join(folder, 'credentials-')), 'token')
  const file = `${token}.json`
  const account = {
    type: 'external_account',
    audience: 'test',
    subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
    token_url: `http://127.0.0.1:${(tokens.address() as AddressInfo).port}`,
    credential_source: { file: token },
  }
  writeFileSync(token, secret)
  writeFileSync(file, JSON.stringify(account))
  return {
    GOOGLE_APPLICATION_CREDENTIALS: file,
    GOOGLE_CLOUD_PROJECT: 'test',
    METADATA_SERVER_DETECTION: 'none',
  }
}

export async function fakeGcs(folder: string, port: number): Promise<Vendor> {
  assertIsolated()
  // The emulator accepts any token. So the credentials are those of workload identity federation, which this server checks.
  const tokens = createServer((request, response) => {
    void text(request).then((body) => {
      const isValid = new URLSearchParams(body).get('subject_token') === secrets.right
      const answer = isValid
        ? { access_token: 'of-a-test', expires_in: 3_600 }
        : { error: 'invalid_grant' }
      response.writeHead(isValid ? 200 : 400, { 'content-type': 'application/json' })
      response.end(JSON.stringify(answer))
    })
  }).unref()
  await once(tokens.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${port}`
  const args = `-scheme http -host 127.0.0.1 -port ${port} -backend memory -public-host ${address}`
  return {
    child: spawn('fake-gcs-server', args.split(' '), { stdio: 'ignore' }),
    urlOf: (path, endpoint) => `gs://${path}?endpoint=${endpoint}`,
    credentialsOf: (secret) => googleCredentials(folder, secret, tokens),
    async createBucket() {
      const body = JSON.stringify({ name: bucketName })
      assert.ok((await fetch(`http://${address}/storage/v1/b`, { method: 'POST', body })).ok)
    },
  }
}

export function azurite(folder: string, port: number): Vendor {
  assertIsolated()
  const key = btoa(secrets.right)
  const args = `--blobHost 127.0.0.1 --blobPort ${port} --inMemoryPersistence --disableTelemetry --skipApiVersionCheck --silent`
  const env = { ...process.env, AZURITE_ACCOUNTS: `test:${key}` }
  const credential = new StorageSharedKeyCredential('test', key)
  const service = new BlobServiceClient(`http://127.0.0.1:${port}/test`, credential, {
    retryOptions: { maxTries: 1 },
  })
  return {
    child: spawn('azurite-blob', args.split(' '), { stdio: 'ignore', cwd: folder, env }),
    urlOf: (path, endpoint) => `az://test/${path}?endpoint=${endpoint}/test`,
    credentialsOf: (secret) => ({ AZURE_STORAGE_KEY: btoa(secret) }),
    createBucket: () => service.getContainerClient(bucketName).createIfNotExists(),
  }
}
