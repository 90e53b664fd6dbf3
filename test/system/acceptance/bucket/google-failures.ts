/** The failures that fake-gcs-server cannot produce, on a scripted server. Run it as emulators.ts says. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { archiveOption } from '../../../../packages/conclave/src/archive/url/archive-options.ts'
import { openArchive } from '../../../../packages/conclave/src/archive/open-archive.ts'
import { assertIsolated, googleCredentials } from '../harness/storage/emulators.ts'
import { secrets } from '../harness/storage/vendor.ts'

assertIsolated()
/** Two requests for a token, then three uploads. */
const answers: ((response: ServerResponse) => unknown)[] = [
  () => 'hangs',
  (response) =>
    response
      .setHeader('content-type', 'application/json')
      .end('{"access_token":"of-a-test","expires_in":3600}'),
  (response) => response.writeHead(500).end(),
  (response) => response.destroy(),
  (response) => response.end('{}'),
]
const server = createServer(
  (request, response) => void request.resume().on('end', () => answers.shift()?.(response)),
)
await once(server.listen(0, '127.0.0.1'), 'listening')
const folder = mkdtempSync(join(tmpdir(), 'conclave-google-'))
const credentials = googleCredentials(folder, secrets.right, server)
const { port } = server.address() as AddressInfo
const { place } = openArchive(archiveOption(`gs://backups?endpoint=http://127.0.0.1:${port}`)!)
try {
  Object.assign(process.env, credentials, {
    GOOGLE_APPLICATION_CREDENTIALS: `{"key":"${secrets.right}"}`,
  })
  await assert.rejects(place.getVersioned('head'), /^Error: \w+ names no file: [a-z ,]+$/)
  console.log('a key in place of its path is not printed')

  Object.assign(process.env, credentials)
  await assert.rejects(place.getVersioned('head'), /has not answered/)
  await place.put('part', Buffer.alloc(100_000))
  assert.equal(answers.length, 0)
  console.log('an upload outlasts a token request that hangs, a 500 and a reset')
} finally {
  server.close().closeAllConnections()
  rmSync(folder, { recursive: true })
}
