/** The same options in every replica. Without ENSEMBLE, the process runs alone. */
export const source = { ensemble: process.env.ENSEMBLE, secret: process.env.SECRET }
