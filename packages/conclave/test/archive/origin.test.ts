import { expect, test } from 'vitest'
import { archiveOption } from '../../src/archive/url/archive-options.ts'
import { originOf } from '../../src/archive/origin.ts'

const origin = (url: string, env = {}): string => originOf(archiveOption(url)!, env)

test('U13: a copy has another origin, also under the same name on another server', () => {
  const origins = [
    origin('s3://bucket/shop'),
    origin('s3://bucket/copy'),
    origin('gs://bucket/shop'),
    origin('gs://bucket/shop?endpoint=http://a'),
    origin('s3://bucket/shop?endpoint=http://a'),
    origin('s3://bucket/shop?endpoint=http://b'),
    origin('s3://bucket/shop', { AWS_ENDPOINT_URL: 'http://b' }),
  ]

  expect(new Set(origins).size).toBe(origins.length)
})

test('another retention is the same origin', () => {
  expect(origin('s3://bucket/shop?keepDays=7')).toBe(origin('s3://bucket/shop'))
})
