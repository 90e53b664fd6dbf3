/**
 * The key and the self-signed certificate that follow from a secret (ADR 0078). Ed25519 takes any 32 bytes as its key, and
 * signs without randomness, so every process with the secret derives the same bytes.
 *
 * They are part of the protocol: a change of any byte needs a new version. Node.js cannot make a certificate, so this file
 * lays out its few fields (RFC 5280, RFC 8410). Nothing here parses input.
 */
import { createPrivateKey, createPublicKey, hkdfSync, sign, X509Certificate } from 'node:crypto'

export interface SecretCertificate {
  /** In PEM. */
  readonly key: string
  readonly certificate: X509Certificate
}

/** The name in the certificate. */
export const certifiedName = 'conclave'

const tags = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
} as const

export function certificateOf(secret: Uint8Array): SecretCertificate {
  const seed = new Uint8Array(hkdfSync('sha256', secret, '', 'conclave certificate', 32))
  const ed25519 = der('sequence', der('objectId', [43, 101, 112]))
  const privateKey = der('octetString', der('octetString', seed))
  const pkcs8 = der('sequence', der('integer', [0]), ed25519, privateKey)
  const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' })

  const commonName = der('sequence', der('objectId', [85, 4, 3]), der('utf8String', certifiedName))
  const name = der('sequence', der('set', commonName))
  // From 1950 without an end, so that no clock matters.
  const times = [der('utcTime', '500101000000Z'), der('generalizedTime', '99991231235959Z')]
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' })
  const [version3, serial] = [der('version', der('integer', [2])), der('integer', [1])]
  const validity = der('sequence', ...times)
  const signed = der('sequence', version3, serial, ed25519, name, validity, name, publicKey)
  const signature = der('bitString', [0], sign(null, signed, key))
  return {
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    certificate: new X509Certificate(der('sequence', signed, ed25519, signature)),
  }
}

/** Encodes a value of fewer than 256 bytes. */
function der(tag: keyof typeof tags, ...parts: (string | Uint8Array | number[])[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const length = body.length < 0x80 ? [body.length] : [0x81, body.length]
  return Buffer.concat([Buffer.from([tags[tag], ...length]), body])
}
