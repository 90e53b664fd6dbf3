import { expect, test } from 'vitest'
import { archiveOption } from '../../src/archive/url/archive-options.ts'
import { originOf, routeOf } from '../../src/archive/origin.ts'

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

test('a route ignores what cannot lead to other data, and has the user of a database', () => {
  const routeAt = (url: string, env = {}): string => routeOf(archiveOption(url)!, env)
  const [bucket, database] = [routeAt('s3://b/shop'), routeAt('postgres://a:one@db/shop')]

  expect(routeAt('s3://b/shop/?region=eu-west-1&keepDays=7', { AWS_PROFILE: 'ops' })).toBe(bucket)
  expect(routeAt('postgres://a:two@db:5432/shop?sslmode=require')).toBe(database)
  expect(routeAt('s3://b/staging')).not.toBe(bucket)
  expect(routeAt('s3://b/shop', { AWS_ENDPOINT_URL: 'http://minio:9000' })).not.toBe(bucket)
  expect(routeAt('postgres://b:one@db/shop')).not.toBe(database)
})

test('U22: whatever lets a proxy choose a branch of a database changes the origin and the route', () => {
  const branches = [
    ['postgres://a:one@db/shop', {}],
    ['postgres://a:one@db/shop?options=endpoint%3Dlive', {}],
    ['postgres://a:one@db/shop?options=endpoint%3Dstaging', {}],
    ['postgres://a:one@db/shop', { PGOPTIONS: 'endpoint=test' }],
    ['postgres://a:endpoint%3Dpreview%3Bone@db/shop', {}],
  ] as const

  for (const hashOf of [originOf, routeOf])
    expect(new Set(branches.map(([url, env]) => hashOf(archiveOption(url)!, env))).size).toBe(5)
})
