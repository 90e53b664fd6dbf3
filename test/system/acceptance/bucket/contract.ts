/** `contract.ts URL MISSING`: checks the contract of object stores. Each check replaces NUMBER in the URL. MISSING has no bucket. */
import assert from 'node:assert/strict'
import { objectStoreContract } from '@conclave/storage/suite'
import { archiveOption } from '../../../../packages/conclave/src/archive/url/archive-options.ts'
import { openArchive } from '../../../../packages/conclave/src/archive/open-archive.ts'

const [, , url = '', missing] = process.argv
for (const [index, [name, check]] of Object.entries(objectStoreContract).entries()) {
  const { place } = openArchive(archiveOption(url.replace('NUMBER', String(index)))!)
  await check(place).finally(() => place.close())
  console.log(name)
}
const { place } = openArchive(archiveOption(missing)!)
await assert.rejects(place.list('chains/'), /missing does not exist/)
await assert.rejects(place.get('head'), /missing does not exist/)
place.close()
console.log('does not take a missing bucket for an empty one')
