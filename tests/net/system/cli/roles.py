"""Members with TLS, and the roles in which the command line reaches them."""

from harness import Unavailable


def require_tls(c):
    if "without TLS" in c("--version").out:
        raise Unavailable("the command line is built without TLS")


def variables_of(flags):
    """Returns the environment variables that replace the flags of Cluster.credentials()."""
    return dict(zip(("CONFMAN_CA", "CONFMAN_CERT", "CONFMAN_KEY"), flags[1::2], strict=True))


def secure_member(c, *roles, folder="certs", **options):
    """Starts a new cluster of one member with TLS. Its commands act in the first role by default."""
    require_tls(c)
    c.make_certificates(folder, 1, *roles)
    secure = c.another("secure", [1], certificates=c.path(folder), **options)
    secure.environment |= variables_of(c.credentials(roles[0].replace("/", "-"), folder))
    return secure.start()
