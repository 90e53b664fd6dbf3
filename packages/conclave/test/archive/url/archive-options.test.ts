import { expect, test } from 'vitest'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'

test.each([undefined, '', ' \n'])('%j means no backup', (given) => {
  expect(archiveOption(given)).toBeNull()
})

test('reads a bucket with its settings, and leaves them out of the label', () => {
  expect(
    archiveOption('s3://bucket/my%20shop//eu/?endpoint=http://127.0.0.1:9000&keepDays=0.5\n'),
  ).toEqual({
    label: 's3://bucket/my%20shop//eu/',
    keepMs: 43_200_000,
    appendsPerSecond: 4,
    place: {
      type: 's3',
      bucket: 'bucket',
      prefix: 'my shop/eu/',
      endpoint: 'http://127.0.0.1:9000',
      region: undefined,
    },
  })
})

test.each([
  ['gs://my_bucket.example/shop', { type: 'gs', bucket: 'my_bucket.example', prefix: 'shop/' }],
  [
    'az://acme/backups/shop/eu',
    { type: 'az', account: 'acme', container: 'backups', prefix: 'shop/eu/' },
  ],
  [
    'az://acme.blob.core.windows.net/backups',
    { type: 'az', account: 'acme', container: 'backups', prefix: '' },
  ],
])('reads %s', (given, place) => {
  expect(archiveOption(given)?.place).toEqual(place)
})

test.each([
  ['/mnt/backups', 'expected a URL'],
  ['ftp://bucket/shop', 'expected a URL'],
  ['gs://bucket/shop?region=eu', 'only these exist: keepDays, adopt, movedToSite, endpoint'],
  ['az://container', 'az://account/container/shop'],
  ['s3://bucket?addressing=host', "'virtual' or 'path'"],
  ['file://backups/shop', 'three slashes'],
  ['s3://minio:9000/bucket', '?endpoint='],
  ['s3://bucket/shop?endpoint=minio:9000', 'endpoint must be a URL'],
  ['s3://bucket/shop?days=3', 'only these exist: keepDays'],
  ['s3://bucket/shop?keepDays=0', 'above 0'],
  ['s3://bucket/100%', '%25'],
  ['s3://bucket/shop?adopt=true', 'the eight characters that a replica prints'],
])('refuses %s, and says what to write', (given, advice) => {
  expect(() => archiveOption(given)).toThrow(advice)
})

test.each([
  's3://key:hunter2@bucket/shop',
  's3://bucket/shop?endpoint=http://key:hunter2@minio',
  's3://bucket?secret=hunter2',
])('does not print the password in %s', (given) => {
  expect(() => archiveOption(given)).toThrow(
    expect.objectContaining({
      code: 'BAD_OPTION',
      message: expect.not.stringContaining('hunter2') as string,
    }) as Error,
  )
})
