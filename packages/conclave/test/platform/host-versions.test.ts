/** The adapters name a host whose version they were not tested with. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { untestedHost } from '../../src/platform/host-versions.ts'
import { temporaryFolder } from '../workspace.ts'

async function serviceWith(host: string, manifest: string): Promise<string> {
  const folder = await temporaryFolder()
  await mkdir(join(folder, 'node_modules', host), { recursive: true })
  await writeFile(join(folder, 'node_modules', host, 'package.json'), manifest)
  return join(folder, 'src/main.js')
}

test.each([
  ['prom-client', '13.2.0', '^14.0.0 || ^15.0.0'],
  ['prom-client', '16.0.0', '^14.0.0 || ^15.0.0'],
  ['@fastify/rate-limit', '7.6.0', '^8.0.0 || ^9.0.0'],
  ['pg', '8.0.3', '^8.11.0'],
  ['node-cron', '3.0.3', '^4.4.1'],
  ['node-cron', '4.4.0', '^4.4.1'],
  ['@nestjs/core', '9.4.3', '^10.0.0 || ^11.0.0 || ^12.0.0'],
] as const)('%s %s gets a warning that names the tested versions', async (host, version, range) => {
  const main = await serviceWith(host, JSON.stringify({ version, exports: './index.js' }))

  expect(untestedHost(host, [main])).toContain(`${host} ${version} is installed`)
  expect(untestedHost(host, [main])).toContain(range)
})

test.each([
  ['node-cron', '{ "version": "4.4.1" }'],
  ['node-cron', '{ "version": "4.10.0" }'],
  ['@opentelemetry/api', '{ "version": "1.10.0-rc.1" }'],
  ['prom-client', 'no JSON'],
] as const)('%s with the manifest %s gets no warning', async (host, manifest) => {
  expect(untestedHost(host, [await serviceWith(host, manifest)])).toBeUndefined()
})
