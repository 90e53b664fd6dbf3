/** Databases and object stores on a test's own server of PostgreSQL. */
import type { Archive, ObjectStore } from '@conclave/storage'
import { onTestFinished } from 'vitest'
import type { PostgresServer } from '../../../../../test/support/postgres/postgres-server.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { openArchive } from '../../../src/archive/open-archive.ts'

let count = 0

/** Creates a role with the password `hush`, and a database that it owns. Returns the name of both. */
export async function newOwner(server: PostgresServer): Promise<string> {
  const name = `shop${(count += 1)}`
  await server.query(`CREATE ROLE ${name} LOGIN PASSWORD 'hush'`)
  await server.query(`CREATE DATABASE ${name} OWNER ${name}`)
  return name
}

export function urlOf({ port }: { readonly port: number }, user: string, database = user): string {
  return `postgres://${user}:hush@127.0.0.1:${port}/${database}`
}

/** It closes at the end of the test. */
export function archiveAt(url: string): Archive {
  const archive = openArchive(archiveOption(url)!)
  onTestFinished(() => archive.place.close())
  return archive
}

export function objectStoreAt(url: string): ObjectStore {
  return archiveAt(url).place
}
