/** The behaviour that every `ObjectStore` must have. Each check takes an empty one. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { Archive } from '../../src/archive/archive.ts'
import type { ObjectStore } from '../../src/archive/object-store.ts'

const bytesOf = (text: string): Buffer => Buffer.from(text)

export const objectStoreContract: Readonly<Record<string, (place: ObjectStore) => Promise<void>>> =
  {
    async 'keeps, lists and deletes objects'(place) {
      await place.put('chains/a/1', bytesOf('one'))
      await place.put('chains/b/2', bytesOf('2'))
      await place.put('chains/b/2', bytesOf('two!'))
      await place.put('chains-beside', bytesOf(''))
      await place.delete('chains/a/1')
      await place.delete('chains/a/1')

      assert.deepEqual(await place.list('chains/'), [{ key: 'chains/b/2', bytes: 4 }])
      assert.deepEqual(await place.list('missing/'), [])
      assert.equal(await place.get('chains/a/1'), null)
      assert.deepEqual(Buffer.from((await place.get('chains/b/2'))!), bytesOf('two!'))
    },

    async 'lists folders without their content'(place) {
      for (const key of ['chains/a/1', 'chains/a/2', 'chains/b/c/3', 'chains/4', 'other/d/5'])
        await place.put(key, bytesOf(key))

      assert.deepEqual((await place.folders('chains/')).sort(), ['a', 'b'])
      assert.deepEqual(await place.folders('missing/'), [])
    },

    async 'returns a large object byte for byte'(place) {
      const view = new Uint8Array(randomBytes(3_000_000)).subarray(7, -7)
      await place.put('chains/a/part.gz', view)

      assert.equal(Buffer.compare((await place.get('chains/a/part.gz'))!, view), 0)
    },

    async 'lists more objects than one page has'(place) {
      const keys = Array.from({ length: 1_020 }, (_, index) => `chains/a/${1_000 + index}`)
      for (let at = 0; at < keys.length; at += 20)
        await Promise.all(keys.slice(at, at + 20).map((key) => place.put(key, bytesOf(key))))

      assert.deepEqual((await place.list('chains/')).map(({ key }) => key).sort(), keys)
      assert.notEqual((await place.list('chains/', 1)).length, 0)
    },

    async 'lets exactly one of several writers replace a version'(place) {
      let version: string | null = null
      assert.equal(await place.getVersioned('head'), null)
      for (let round = 0; round < 35; round += 1) {
        // The version of S3 is a hash of the content, so no two writes are equal.
        const contents = ['a', 'b', 'c'].map((one) => bytesOf(`${one} ${round}`))
        const results: (string | null)[] = await Promise.all(
          contents.map((one) => place.swap('head', one, version)),
        )
        const winners = results.filter((one) => one !== null)
        assert.equal(winners.length, 1)
        version = winners[0]!
        const found = (await place.getVersioned('head'))!
        assert.equal(found.version, version)
        assert.deepEqual(Buffer.from(found.bytes), contents[results.indexOf(version)])
      }

      assert.equal(await place.swap('head', bytesOf('late'), null), null)
    },

    'passes the probe of an archive': (place) => new Archive(place, () => 1).probe(),
  }
