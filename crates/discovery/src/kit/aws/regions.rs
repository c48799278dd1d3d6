//! Regions, and the addresses of the APIs there.

use reqwest::Url;

use super::machine::{Machine, url_in};
use super::profile::Profile;
use super::settings::Settings;
use crate::env::Env;
use crate::{DiscoverError, http};

/// The region in which we run.
pub(super) async fn own(machine: &Machine) -> Result<String, DiscoverError> {
    let env = machine.env();
    for name in ["AWS_REGION", "AWS_DEFAULT_REGION"] {
        if let Some(region) = env.text(name) {
            return Ok(region.trim().to_owned());
        }
    }
    let profile = Profile::read(env)?;
    if let Some(region) = profile.get("region") {
        return Ok(region.to_owned());
    }
    match machine.task().await? {
        // arn:aws:ecs:REGION:ACCOUNT:task/CLUSTER/ID
        Some(task) => Ok(task.arn.split(':').nth(3).unwrap_or_default().to_owned()),
        None => {
            let region = machine.instance_text("latest/meta-data/placement/region");
            region.await.map_err(|error| profile.explain(error))
        }
    }
}

/// The region becomes a part of a host's name.
pub(super) fn check(region: String) -> Result<String, DiscoverError> {
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match !region.is_empty() && region.bytes().all(fits) {
        true => Ok(region),
        false => Err(unknown(&region)),
    }
}

/// The address of a service. `given` is the one in the options.
pub(super) fn endpoint(
    env: &Env,
    settings: &Settings,
    given: Option<&Url>,
    service: &str,
    region: &str,
) -> Result<Url, DiscoverError> {
    if let Some(url) = given {
        return Ok(url.clone());
    }
    let own = format!("AWS_ENDPOINT_URL_{}", service.to_uppercase());
    for name in [own.as_str(), "AWS_ENDPOINT_URL"] {
        if env.get(name).is_some() && !settings.ignores_endpoints {
            return url_in(env, name, "");
        }
    }
    let text = format!("https://{}", host(settings, service, region));
    http::parse_url(&text).map_err(|_| unknown(region))
}

/// From `endpoint-rule-set-1.json` of each service in AWS's SDKs.
fn host(settings: &Settings, service: &str, region: &str) -> String {
    let (plain, dual_stack) = domains(region);
    // In GovCloud the plain addresses of EC2 and STS are those for FIPS.
    let is_fips_already = region.starts_with("us-gov-") && service != "ecs";
    match (settings.fips, settings.dual_stack) {
        (true, true) => format!("{service}-fips.{region}.{dual_stack}"),
        (false, true) => format!("{service}.{region}.{dual_stack}"),
        (true, false) if !is_fips_already => format!("{service}-fips.{region}.{plain}"),
        (_, false) => format!("{service}.{region}.{plain}"),
    }
}

/// The domain for IPv4, and that for both families. From `partitions.json` of AWS's SDKs.
fn domains(region: &str) -> (&'static str, &'static str) {
    const OTHERS: &[(&str, (&str, &str))] = &[
        ("cn-", ("amazonaws.com.cn", "api.amazonwebservices.com.cn")),
        ("eusc-", ("amazonaws.eu", "api.amazonwebservices.eu")),
        ("us-iso-", ("c2s.ic.gov", "api.aws.ic.gov")),
        ("us-isob-", ("sc2s.sgov.gov", "api.aws.scloud")),
        ("us-isof-", ("csp.hci.ic.gov", "api.aws.hci.ic.gov")),
        ("eu-isoe-", ("cloud.adc-e.uk", "api.cloud-aws.adc-e.uk")),
    ];
    let other = OTHERS.iter().find(|(start, _)| region.starts_with(start));
    other.map_or(("amazonaws.com", "api.aws"), |(_, domains)| *domains)
}

pub(super) fn unknown(region: &str) -> DiscoverError {
    DiscoverError::NotReady {
        what: format!("AWS has no region {region:?}"),
        cure: "set region to one such as \"eu-west-1\"".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_is_used_when_the_variables_are_ignored() {
        let env = Env::from_iter([("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")]);
        let given: Url = "https://aws.example".parse().unwrap();
        let url = endpoint(
            &env,
            &Settings::read(&env),
            Some(&given),
            "ec2",
            "eu-west-1",
        );
        assert_eq!(url, Ok(given));
    }

    #[test]
    fn endpoints() {
        let env = Env::from_iter([("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:5000")]);
        let url = |service, region| {
            let url = endpoint(&env, &Settings::read(&env), None, service, region);
            url.unwrap().to_string()
        };
        assert_eq!(
            url("ec2", "eu-west-1"),
            "https://ec2.eu-west-1.amazonaws.com/"
        );
        assert_eq!(
            url("ecs", "cn-north-1"),
            "https://ecs.cn-north-1.amazonaws.com.cn/"
        );
        assert_eq!(url("sts", "eu-west-1"), "http://127.0.0.1:5000/");
        for wrong in ["", "eu.west", "a@b", "Eu-west-1"] {
            assert!(check(wrong.into()).is_err(), "{wrong}");
        }
    }
}
