/**
 * The part of the contract of object stores that concerns credentials: if they fail or hang, only requests fail, and the store
 * works again once they do. The real SDKs use scripted servers on loopback, in a process that an unhandled rejection ends.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo, Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { describe, expect, test, type TestContext } from 'vitest'
import { bundled } from '../../../../../test/support/processes/one-file.ts'
import { until } from '../../../../../test/support/processes/waiting.ts'
import type { ArchivePlace } from '../../../src/archive/url/archive-options.ts'
import { authority, certificate } from '../../certificates.ts'

type Cloud = Exclude<ArchivePlace['type'], 'file' | 'postgres'>
type Save = (name: string, text: string) => string

const program = await bundled('packages/conclave/test/archive/clouds/credentials-program.ts')
const lifeMs = 5_000

/** The variables that make each SDK ask `url` for its tokens, and nobody else. */
const identities: Record<Cloud, (url: string, save: Save) => NodeJS.ProcessEnv> = {
  s3: (url, save) => ({
    AWS_ENDPOINT_URL_STS: url,
    AWS_ROLE_ARN: 'arn:aws:iam::1:role/shop',
    AWS_WEB_IDENTITY_TOKEN_FILE: save('subject', 'of-a-test'),
  }),
  gs: (url, save) => ({
    GOOGLE_APPLICATION_CREDENTIALS: save(
      'identity.json',
      JSON.stringify({
        type: 'external_account',
        audience:
          '//iam.googleapis.com/projects/7/locations/global/workloadIdentityPools/a/providers/b',
        subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
        credential_source: { file: save('subject', 'of-a-test') },
        token_url: url,
        cloud_resource_manager_url: `${url}/forbidden/`,
      }),
    ),
  }),
  az: (url) => ({
    AZURE_TOKEN_CREDENTIALS: 'ManagedIdentityCredential',
    IDENTITY_ENDPOINT: url,
    IDENTITY_HEADER: 'of-a-test',
  }),
}

function tokenOf(cloud: Cloud, expiresMs: number): string {
  if (cloud !== 's3')
    return JSON.stringify({
      access_token: 'a',
      expires_in: lifeMs / 1_000,
      expires_on: Math.floor(expiresMs / 1_000),
    })
  const fields = `<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><Expiration>${new Date(expiresMs).toISOString()}</Expiration>`
  const call = 'AssumeRoleWithWebIdentity'
  return `<${call}Response><${call}Result><Credentials>${fields}</Credentials></${call}Result></${call}Response>`
}

async function started(
  cloud: Cloud,
  state: 'works' | 'fails' | 'hangs',
  { onTestFinished }: TestContext,
) {
  const identity = { state, expiresMs: 0, askedCount: 0 }
  const folder = mkdtempSync(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const save: Save = (name, text) => (writeFileSync(join(folder, name), text), join(folder, name))
  const addressOf = async (server: Server): Promise<string> => {
    onTestFinished(() => void server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return `127.0.0.1:${(server.address() as AddressInfo).port}`
  }
  const tokens = await addressOf(
    createServer(({ url = '' }, response) => {
      identity.askedCount += 1
      if (identity.state === 'hangs') return
      response.setHeader('content-type', cloud === 's3' ? 'text/xml' : 'application/json')
      if (identity.state === 'fails' || url.includes('forbidden')) response.writeHead(400).end('{}')
      else response.end(tokenOf(cloud, (identity.expiresMs = Date.now() + lifeMs)))
    }),
  )
  const bucket = await addressOf(
    createTlsServer(certificate('server'), (_, response) => response.writeHead(201).end()),
  )
  const env = {
    HOME: folder,
    PATH: folder,
    AWS_EC2_METADATA_DISABLED: 'true',
    METADATA_SERVER_DETECTION: 'none',
    NODE_EXTRA_CA_CERTS: save('authority.pem', authority),
    ...identities[cloud](`http://${tokens}`, save),
  }
  const child = fork(program, [`${cloud}://shop/data?endpoint=https://${bucket}/shop`], {
    env,
    execArgv: [],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit').then(() => Promise.reject(new Error('the process has ended')))
  const outcome = async (): Promise<unknown> =>
    (await Promise.race([once(child, 'message'), ended]))[0]
  const write = (): Promise<unknown> => (child.send('write', () => undefined), outcome())
  return { identity, write, first: await outcome() }
}

const patience = { timeout: 60_000 }

describe.concurrent.each(Object.keys(identities) as Cloud[])('a place at %s://', (cloud) => {
  test('outlasts a renewal of its credentials that fails', async (context) => {
    const { identity, write } = await started(cloud, 'works', context)
    await context.expect.poll(write, patience).toBe('written')
    identity.state = 'fails'
    await write()
    await until('the SDK has given up on the token', () => Date.now() > identity.expiresMs + lifeMs)
    await write()
    identity.state = 'works'

    await context.expect.poll(write, patience).toBe('written')
  })

  test('asks again for credentials that hang', async (context) => {
    const { identity, write, first } = await started(cloud, 'hangs', context)
    expect(first).toContain('has not answered')
    await until('it has asked', () => identity.askedCount > 0)
    identity.state = 'works'

    let failureCount = 0
    while ((await write()) !== 'written') expect((failureCount += 1)).toBeLessThan(9)
  })
})

test("a peer's thread outlasts an unhandled rejection of an SDK, but no other", async () => {
  const file = await bundled('packages/conclave/test/archive/clouds/rejecting-program.ts')

  expect(await once(new Worker(file, { workerData: 'peer' }), 'error')).toMatchObject([
    { message: 'a bug of its own' },
  ])
})
