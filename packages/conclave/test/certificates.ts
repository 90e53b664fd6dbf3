/** Reads the certificates in test/support/certificates. The script make.sh in that folder creates them. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

function pem(name: string): string {
  return readFileSync(
    fileURLToPath(new URL(`../../../test/support/certificates/${name}.pem`, import.meta.url)),
    'utf8',
  )
}

export const authority = pem('authority')
export const stranger = pem('stranger')

/** Returns a certificate and its key. */
export function certificate(name: string): { readonly cert: string; readonly key: string } {
  return { cert: pem(name), key: pem(`${name}-key`) }
}
