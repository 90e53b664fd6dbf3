/** The versions of the frameworks and of their Redis stores that are compared. Together they have each supported major version. */
import { storeHostVersions } from '../../../../../packages/conclave/src/platform/host-versions.ts'
import { readManifest } from '../../../../support/source-files.ts'

type Versions = Readonly<Record<string, string>>

const { devDependencies = {} } = readManifest('package.json')
const nest = ['@nestjs/common', '@nestjs/core', '@nestjs/platform-express']
const others = ['express', 'fastify', '@fastify/cookie', 'ioredis', 'reflect-metadata', 'rxjs']

const newest: Versions = {
  ...Object.fromEntries(
    [...Object.keys(storeHostVersions), ...nest, ...others].map((name) => [
      name,
      devDependencies[name] ?? '',
    ]),
  ),
  keyv: '6.2.0',
  '@keyv/redis': '6.2.0',
  'connect-redis': '9.0.0',
  'express-slow-down': '3.1.1',
  'rate-limit-redis': '6.0.1',
  redis: '5.8.2',
  'throttler-redis': 'npm:@nest-lab/throttler-storage-redis@1.2.0',
}

const oldest: Versions = {
  ...newest,
  ...Object.fromEntries(Object.entries(storeHostVersions).map(([name, [first]]) => [name, first])),
  ...Object.fromEntries(nest.map((name) => [name, '10.0.0'])),
  fastify: '4.29.1',
  '@fastify/cookie': '9.4.0',
  '@keyv/redis': '2.8.5',
  'express-slow-down': '2.0.0',
  'throttler-redis': 'npm:nestjs-throttler-storage-redis@0.3.3',
}

export const hostSets = {
  oldest,
  older: {
    ...oldest,
    '@fastify/rate-limit': '9.0.0',
    '@fastify/session': '10.9.0',
    '@nestjs/throttler': '5.0.0',
    'throttler-redis': 'npm:nestjs-throttler-storage-redis@0.4.4',
    'express-rate-limit': '7.0.0',
    keyv: '5.0.0',
    '@keyv/redis': '3.0.1',
  },
  newer: {
    ...newest,
    '@fastify/rate-limit': '10.1.0',
    '@fastify/session': '11.0.0',
    '@nestjs/throttler': '6.0.0',
    'express-rate-limit': '8.0.0',
    keyv: '5.6.0',
    '@keyv/redis': '5.1.6',
  },
  newest,
} satisfies Record<string, Versions>
