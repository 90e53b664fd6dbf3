/** The same options in every replica. Without ENSEMBLE, the process runs alone. */
import type { ReplicaOptions } from 'conclave'

const { ENSEMBLE = 'standalone', SECRET } = process.env

export const source: ReplicaOptions = { dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET }
