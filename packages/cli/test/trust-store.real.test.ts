/** Trust stores: every authority in the file is used, and a corrupt file is refused. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { open, type Peer } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { readZooCfg } from '../src/configuration/zoo-cfg.ts'
import { folderWith } from './temporary-folder.ts'

function pem(name: string): string {
  const file = new URL(`../../../test/support/certificates/${name}.pem`, import.meta.url)
  return readFileSync(fileURLToPath(file), 'utf8')
}

/** Opens a peer whose clients need a certificate from an authority in this trust store. */
async function openWith(trustStore: string): Promise<Peer> {
  const cfg = `dataDir=data
secureClientPort=0
secureClientPortAddress=127.0.0.1
ssl.keyStore.location=server.pem
ssl.trustStore.location=authority.pem
`
  const files = { 'server.pem': pem('server-key') + pem('server'), 'authority.pem': trustStore }
  const folder = await folderWith({ 'zoo.cfg': cfg, ...files })
  const { options } = await readZooCfg(join(folder, 'zoo.cfg'))
  const peer = await open(options)
  onTestFinished(() => peer.close())
  return peer
}

test.each([
  ['is empty', ''],
  ['is cut short', pem('authority').slice(0, 400)],
  ['is cut short after its first certificate', pem('authority') + pem('stranger').slice(0, 400)],
])('a trust store that %s is refused', async (_, trustStore) => {
  await expect(openWith(trustStore)).rejects.toThrow('option zookeeper.secure.ca ')
})

test('renewCertificates needs the authority if clients must have certificates', async () => {
  const peer = await openWith(pem('authority'))
  const renewed = { cert: pem('renewed'), key: pem('renewed-key') }

  expect(() => peer.renewCertificates({ zookeeper: renewed })).toThrow('option zookeeper.ca ')
  peer.renewCertificates({ zookeeper: { ...renewed, ca: pem('authority') } })
})
