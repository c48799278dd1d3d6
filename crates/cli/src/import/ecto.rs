//! The keys of `MyApp.Repo.config()`, which libcluster_postgres takes as its options.

use super::data::Data;

/// `options` without those that only a repository needs. Other modules keep all of theirs.
pub(super) fn without_repo_keys(module: &str, options: &[(String, Data)]) -> Vec<(String, Data)> {
    let mut kept = options.to_vec();
    if !matches!(
        module,
        "LibclusterPostgres.Strategy" | "Cluster.Strategy.Postgres"
    ) {
        return kept;
    }
    let get = |name: &str| {
        options
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value)
    };
    // Ecto replaces `url` by its parts: `scheme`, and a key for each parameter.
    let had_url = get("scheme").is_some();
    let has_tls = get("ssl").is_some_and(|ssl| ssl.is_atom("true") || ssl.pairs().is_some());
    kept.retain(|(key, value)| match key.as_str() {
        // Postgrex reads only `ssl`, so the two may differ.
        "sslmode" => !(had_url && has_tls),
        // A repository has this for a server that asks for no password.
        "password" => value.text() != Some(""),
        key if had_url && URL_PARAMETERS.contains(&key) => false,
        key => !KEYS.contains(&key) && !key.starts_with("migration_"),
    });
    kept
}

/// Options of Ecto, Ecto SQL, DBConnection and Postgrex. libcluster_postgres 0.2 passes on only `parameters` and `socket_options`.
/// The agent needs neither: it runs no query on a table, and dials both IPv4 and IPv6.
const KEYS: &[&str] = &[
    "adapter",
    "after_connect",
    "after_connect_timeout",
    "backoff_max",
    "backoff_min",
    "backoff_type",
    "configure",
    "connect_timeout",
    "connection_listeners",
    "disable_composite_types",
    "disconnect_on_error_codes",
    "dump_path",
    "encoding",
    "handshake_timeout",
    "idle_interval",
    "idle_limit",
    "lc_collate",
    "lc_ctype",
    "log",
    "log_stacktrace_mfa",
    "maintenance_database",
    "max_lifetime",
    "max_restarts",
    "max_seconds",
    "name",
    "otp_app",
    "ownership_log",
    "ownership_mode",
    "ownership_timeout",
    "parameters",
    "ping_timeout",
    "pool",
    "pool_count",
    "pool_size",
    "prepare",
    "priv",
    "queue_interval",
    "queue_target",
    "scheme",
    "search_path",
    "show_sensitive_data_on_connection_error",
    "socket_options",
    "stacktrace",
    "start_apps_before_migration",
    "target_server_type",
    "telemetry_prefix",
    "template",
    "timeout",
    "transactions",
    "types",
];

/// Parameters for other clients in the addresses that providers hand out. Postgrex ignores them.
const URL_PARAMETERS: &[&str] = &[
    "application_name",
    "channel_binding",
    "options",
    "pgbouncer",
    "sslrootcert",
];
