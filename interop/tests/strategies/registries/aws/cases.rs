//! The files and variables that `chain.rs` gives to the command and to botocore.

#[derive(Debug)]
pub(super) struct Case {
    pub(super) service: &'static str,
    /// `~/.aws/config`. `$HOME.pem` has the stand-in's CA.
    pub(super) config: &'static str,
    pub(super) credentials: &'static str,
    /// Beside those of every case. An empty one is removed.
    pub(super) variables: &'static [(&'static str, &'static str)],
    /// The home folder can't be entered, as under `ProtectHome=true`.
    pub(super) is_hidden: bool,
    /// The host, the region and the key of botocore's request, or its error.
    pub(super) seen: &'static str,
    /// A part of our error. Without one our request is the same as botocore's.
    pub(super) error: Option<&'static str>,
}

const PLAIN: Case = Case {
    service: "ec2",
    config: "",
    credentials: "[default]\naws_access_key_id = file\naws_secret_access_key = x\n",
    variables: &[],
    is_hidden: false,
    seen: "ec2.eu-west-1.amazonaws.com eu-west-1 file",
    error: None,
};

const CHAINED: &str =
    "[default]\nrole_arn = arn:aws:iam::123456789012:role/web\nsource_profile = default\n";
const ASSUMED: &str =
    "ec2.eu-west-1.amazonaws.com eu-west-1 role@sts.eu-west-1.amazonaws.com+token";
const INSTANCE: &str = "ec2.eu-west-1.amazonaws.com eu-west-1 instance+token";

const REGION: &str = "AWS_DEFAULT_REGION";
const FIPS: (&str, &str) = ("AWS_USE_FIPS_ENDPOINT", "true");
const DUAL: (&str, &str) = ("AWS_USE_DUALSTACK_ENDPOINT", "TRUE");
const ELSEWHERE: (&str, &str) = ("AWS_ENDPOINT_URL", "https://aws.example");
const IGNORE: &str = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS";
const IGNORING: &str = "[default]\nignore_configured_endpoint_urls = true\n";
const ROLE: (&str, &str) = ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/web");
const TOKEN: (&str, &str) = ("AWS_WEB_IDENTITY_TOKEN_FILE", "$HOME/token");
const CONTAINER: (&str, &str) = (
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "http://127.0.0.1/container",
);

#[rustfmt::skip]
pub(super) const CASES: &[Case] = &[
    // The order of the places.
    Case { config: CHAINED, variables: &[("AWS_ACCESS_KEY_ID", "env"), ("AWS_SECRET_ACCESS_KEY", "x"), ROLE, TOKEN], seen: "ec2.eu-west-1.amazonaws.com eu-west-1 env", ..PLAIN },
    Case { variables: &[ROLE, TOKEN, CONTAINER], seen: ASSUMED, ..PLAIN },
    Case { config: "[default]\nrole_arn = arn:aws:iam::123456789012:role/web\nweb_identity_token_file = $HOME/token\n", seen: ASSUMED, ..PLAIN },
    Case { config: "[default]\naws_access_key_id = config\naws_secret_access_key = x\naws_session_token = x\n", variables: &[CONTAINER], ..PLAIN },
    Case { config: "[default]\naws_access_key_id = config\naws_secret_access_key = x\n", credentials: "", seen: "ec2.eu-west-1.amazonaws.com eu-west-1 config", ..PLAIN },
    Case { credentials: "", variables: &[CONTAINER], seen: "ec2.eu-west-1.amazonaws.com eu-west-1 container+token", ..PLAIN },
    Case { credentials: "", seen: INSTANCE, ..PLAIN },
    // Files that can't be read.
    Case { is_hidden: true, seen: INSTANCE, ..PLAIN },
    Case { is_hidden: true, variables: &[("AWS_PROFILE", "default")], seen: "ProfileNotFound", error: Some("credentials: Permission denied"), ..PLAIN },
    Case { variables: &[("AWS_SHARED_CREDENTIALS_FILE", "$HOME/token/credentials")], seen: INSTANCE, ..PLAIN },
    // Profiles whose own key is not the one to use.
    Case { config: CHAINED, seen: ASSUMED, error: Some("uses source_profile"), ..PLAIN },
    Case { config: "[default]\nrole_arn = arn:aws:iam::123456789012:role/web\ncredential_source = Ec2InstanceMetadata\n", seen: ASSUMED, error: Some("uses credential_source"), ..PLAIN },
    Case { config: "[default]\nrole_arn = arn:aws:iam::123456789012:role/web\n", seen: "PartialCredentialsError", error: Some("uses role_arn"), ..PLAIN },
    // The forms of the files.
    Case { config: "[default]\nregion = eu-west-1\ns3 =\n  region = us-west-2\n  use_dualstack_endpoint = true\n", variables: &[(REGION, "")], ..PLAIN },
    Case { config: "[profile default]\r\n  Region = eu-west-1\r\n", variables: &[(REGION, ""), ("AWS_CONFIG_FILE", "~/.aws/config")], ..PLAIN },
    Case { config: "[profile \"my web\"]\nregion: eu-west-1\n", credentials: "[my web]\nAWS_ACCESS_KEY_ID=file\nAWS_SECRET_ACCESS_KEY=x\n", variables: &[(REGION, ""), ("AWS_DEFAULT_PROFILE", "my web")], ..PLAIN },
    // The CAs.
    Case { variables: &[("AWS_CA_BUNDLE", "")], seen: "SSLError", error: Some("certificate"), ..PLAIN },
    Case { config: "[default]\nca_bundle = $HOME.pem\n", variables: &[("AWS_CA_BUNDLE", "")], ..PLAIN },
    Case { config: "[default]\nca_bundle = /nonexistent.pem\n", ..PLAIN },
    // Endpoints that are ignored.
    Case { variables: &[ELSEWHERE, (IGNORE, "true"), ROLE, TOKEN], seen: ASSUMED, ..PLAIN },
    Case { config: IGNORING, variables: &[("AWS_ENDPOINT_URL_STS", "https://aws.example"), ROLE, TOKEN], seen: ASSUMED, ..PLAIN },
    Case { config: IGNORING, variables: &[ELSEWHERE, (IGNORE, "false"), ROLE, TOKEN], seen: "aws.example eu-west-1 role@aws.example+token", ..PLAIN },
    // FIPS and dual-stack endpoints.
    Case { variables: &[FIPS, ROLE, TOKEN], seen: "ec2-fips.eu-west-1.amazonaws.com eu-west-1 role@sts-fips.eu-west-1.amazonaws.com+token", ..PLAIN },
    Case { variables: &[DUAL, ROLE, TOKEN], seen: "ec2.eu-west-1.api.aws eu-west-1 role@sts.eu-west-1.api.aws+token", ..PLAIN },
    Case { service: "ecs", config: "[default]\nuse_fips_endpoint = true\nuse_dualstack_endpoint = true\n", seen: "ecs-fips.eu-west-1.api.aws eu-west-1 file", ..PLAIN },
    Case { config: "[default]\nuse_fips_endpoint = true\n", variables: &[("AWS_USE_FIPS_ENDPOINT", "false")], ..PLAIN },
    Case { variables: &[FIPS, DUAL, ("AWS_ENDPOINT_URL", "https://aws.example")], seen: "aws.example eu-west-1 file", ..PLAIN },
    Case { variables: &[FIPS, ROLE, TOKEN, (REGION, "us-gov-west-1")], seen: "ec2.us-gov-west-1.amazonaws.com us-gov-west-1 role@sts.us-gov-west-1.amazonaws.com+token", ..PLAIN },
    Case { service: "ecs", variables: &[FIPS, (REGION, "us-gov-west-1")], seen: "ecs-fips.us-gov-west-1.amazonaws.com us-gov-west-1 file", ..PLAIN },
    Case { variables: &[FIPS, DUAL, (REGION, "us-gov-west-1")], seen: "ec2-fips.us-gov-west-1.api.aws us-gov-west-1 file", ..PLAIN },
    Case { variables: &[DUAL, (REGION, "cn-north-1")], seen: "ec2.cn-north-1.api.amazonwebservices.com.cn cn-north-1 file", ..PLAIN },
    Case { variables: &[DUAL, (REGION, "eusc-de-east-1")], seen: "ec2.eusc-de-east-1.api.amazonwebservices.eu eusc-de-east-1 file", ..PLAIN },
];
