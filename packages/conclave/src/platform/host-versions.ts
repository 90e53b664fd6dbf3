/**
 * Warns if the installed version of a host (the framework that an adapter plugs into) is untested. Conclave's
 * package.json accepts every version, because npm would otherwise refuse to install Conclave into services that use no
 * adapter (ADR 0022).
 */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { argv } from 'node:process'
import { warnOnce } from './warning.ts'

/** The first tested version of each major version. Fastify checks its own, by the plugin's metadata. */
export const hostVersions = {
  '@nestjs/common': ['10.0.0', '11.0.0', '12.0.0'],
  '@nestjs/core': ['10.0.0', '11.0.0', '12.0.0'],
  '@nestjs/schedule': ['4.0.0', '5.0.0', '6.0.0', '12.0.0'],
  '@opentelemetry/api': ['1.3.0'],
  fastify: ['4.0.0', '5.0.0'],
  'node-cron': ['4.4.1'],
  'prom-client': ['14.0.0', '15.0.0'],
  'socket.io-adapter': ['2.5.5'],
} as const

/**
 * Like `hostVersions`, for the packages that accept one of our stores. They are not `peerDependencies`, since no store
 * imports its host.
 */
export const storeHostVersions = {
  '@fastify/rate-limit': ['8.0.0', '9.0.0', '10.0.0', '11.0.0'],
  '@fastify/session': ['10.0.0', '11.0.0'],
  '@nestjs/throttler': ['4.0.0', '5.0.0', '6.0.0'],
  'express-rate-limit': ['6.1.0', '7.0.0', '8.0.0'],
  'express-session': ['1.17.0'],
  keyv: ['4.5.0', '5.0.0', '6.1.0'],
} as const

/** The same for the driver of a database. 8.0.3 ignores `options`, and crashes on a missing password. */
const driverVersions = { pg: ['8.11.0'] } as const

const testedVersions = { ...hostVersions, ...storeHostVersions, ...driverVersions }

type Host = keyof typeof testedVersions

const checked = new Set<Host>()

/** Warns once for each host whose installed version is untested. Never throws, since that version may well work. */
export function checkHostVersion(host: Host): void {
  if (checked.has(host)) return
  checked.add(host)
  const message = untestedHost(host, ownImporters())
  if (message === undefined) return
  warnOnce('CONCLAVE_HOST_VERSION', message)
}

/**
 * Returns the major version of the host that the service would load, or `undefined` if its package.json is not found.
 */
export function installedMajor(host: Host): number | undefined {
  const version = installedVersion(host, ownImporters())
  return version === undefined ? undefined : parseInt(version)
}

/** Returns true if the service would load this version of the host or a later one; false if that is not known. */
export function isInstalledFrom(host: Host, first: string): boolean {
  const version = installedVersion(host, ownImporters())
  return version !== undefined && isFrom(version, first)
}

/** Returns a warning if the version of the host, resolved from `importers`, is untested. */
export function untestedHost(host: Host, importers: readonly string[]): string | undefined {
  const version = installedVersion(host, importers)
  if (version === undefined) return undefined
  const firsts: readonly string[] = testedVersions[host]
  if (firsts.some((first) => parseInt(first) === parseInt(version) && isFrom(version, first)))
    return undefined
  const range = firsts.map((first) => `^${first}`).join(' || ')
  return `${host} ${version} is installed, and Conclave's adapter is tested with ${range}: if it fails, install one of these`
}

function isFrom(version: string, first: string): boolean {
  return version.localeCompare(first, 'en', { numeric: true }) >= 0
}

function ownImporters(): string[] {
  return [argv[1] ?? 'package.json', 'package.json']
}

/** Reads the host's package.json directly, since `exports` can hide it. Returns `undefined` for a bundled host. */
function installedVersion(host: Host, importers: readonly string[]): string | undefined {
  try {
    const manifest = importers
      .flatMap((importer) => createRequire(resolve(importer)).resolve.paths(host) ?? [])
      .map((folder) => join(folder, host, 'package.json'))
      .find((file) => existsSync(file))
    return manifest && (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version
  } catch {
    // A process may lack the permission to read there.
    return undefined
  }
}
