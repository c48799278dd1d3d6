//! Answers of AWS's APIs in their published forms, and a check of requests.

use serde_json::{Value, json};
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::{Env, Report};

use super::http_server::Request;

pub const SECRET: &str = "sesame-0123456789";
pub const TAGS: &str = "strategy = 'ec2'\nec2_tagname = 'cluster'\nec2_tagvalue = 'shop'\n";

/// The first report of a topology, in an environment that has these variables only.
pub async fn first(options: &str, vars: &[(&str, &str)]) -> Report {
    let mut env = Env::from_iter([("AWS_EC2_METADATA_DISABLED", "true")]);
    for (name, value) in vars {
        env.set(*name, *value);
    }
    let cx = BuildCx { env, ..super::cx() };
    super::start_with(options, Some("app@10.0.0.9"), &cx)
        .next()
        .await
}

pub fn names(report: Report) -> Vec<String> {
    let answer = report.answer.unwrap();
    answer
        .peers
        .iter()
        .map(|peer| peer.node.to_string())
        .collect()
}

/// Options that need no other service.
pub fn access(url: &str, secret: &str) -> String {
    format!(
        "region = 'eu-west-1'\nendpoint = '{url}'\naccess_key_id = 'AKIDEXAMPLE'\n\
         secret_access_key = '{secret}'\nsession_token = '{secret}'\n"
    )
}

/// A page of DescribeInstances: ids and private addresses.
pub fn instances(list: &[(&str, &str)], next: &str) -> String {
    let item = |(id, ip): &(&str, &str)| {
        format!(
            "<item><reservationId>r-{id}</reservationId><ownerId>123456789012</ownerId><groupSet/>\
             <instancesSet><item><instanceId>{id}</instanceId>\
             <instanceState><code>16</code><name>running</name></instanceState>\
             <privateIpAddress>{ip}</privateIpAddress><ipAddress>203.0.113.7</ipAddress>\
             <tagSet><item><key>cluster</key><value>shop &amp; co</value></item>\
             <item><key>aws:autoscaling:groupName</key><value>web</value></item></tagSet>\
             <networkInterfaceSet><item><ipv6AddressesSet><item>\
             <ipv6Address>2001:DB8::7</ipv6Address><isPrimaryIpv6>false</isPrimaryIpv6>\
             </item></ipv6AddressesSet></item></networkInterfaceSet></item></instancesSet></item>"
        )
    };
    let items: String = list.iter().map(item).collect();
    let next = match next {
        "" => String::new(),
        next => format!("<nextToken>{next}</nextToken>"),
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <DescribeInstancesResponse xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15/\">\
         <requestId>8f7724cf</requestId><reservationSet>{items}</reservationSet>{next}\
         </DescribeInstancesResponse>"
    )
}

/// An error of EC2.
pub fn fault(code: &str, message: &str) -> String {
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Response><Errors><Error><Code>{code}</Code>\
         <Message>{message}</Message></Error></Errors><RequestID>ea966190</RequestID></Response>"
    )
}

/// A running task with an address of its own, or without one.
pub fn task(id: &str, ip: Option<&str>) -> Value {
    let details = ip.map(|ip| json!({ "name": "privateIPv4Address", "value": ip }));
    let details: Vec<_> = details.into_iter().collect();
    json!({
        "taskArn": format!("arn:aws:ecs:eu-west-1:123456789012:task/shop/{id}"),
        "group": "service:web",
        "lastStatus": "RUNNING",
        "desiredStatus": "RUNNING",
        "attachments": [{ "type": "ElasticNetworkInterface", "details": details }],
        "containers": [{ "name": "app", "networkInterfaces": [] }],
    })
}

/// What an API of AWS answers to a good request.
pub fn good(request: &Request) -> String {
    match check(request).as_str() {
        "DescribeInstances" => instances(&[("i-1", "10.0.0.1"), ("i-2", "10.0.0.2")], ""),
        "ListTasks" => json!({ "taskArns": ["arn:aws:ecs:eu-west-1:1:task/shop/1"] }).to_string(),
        "DescribeTasks" => {
            json!({ "tasks": [task("1", Some("10.0.0.1"))], "failures": [] }).to_string()
        }
        other => panic!("{other}"),
    }
}

/// Checks the form of a request. Returns its action.
pub fn check(request: &Request) -> String {
    assert_eq!(
        (request.method.as_str(), request.target.as_str()),
        ("POST", "/")
    );
    assert_eq!(request.header("accept"), Some("*/*"));
    let header = |name| request.header(name).unwrap_or_else(|| panic!("no {name}"));
    let (service, action) = match request.header("x-amz-target") {
        Some(target) => {
            assert_eq!(header("content-type"), "application/x-amz-json-1.1");
            let (api, action) = target.split_once('.').unwrap();
            assert_eq!(api, "AmazonEC2ContainerServiceV20141113");
            ("ecs", action.to_owned())
        }
        None => {
            assert!(header("content-type").starts_with("application/x-www-form-urlencoded"));
            assert_eq!(parameter(request, "Version").as_deref(), Some("2016-11-15"));
            ("ec2", parameter(request, "Action").unwrap())
        }
    };
    let time = header("x-amz-date");
    assert!(time.len() == 16 && time.ends_with('Z'), "{time}");
    let scope = format!("/{}/eu-west-1/{service}/aws4_request", &time[..8]);
    let signature = header("authorization");
    assert!(
        signature.starts_with("AWS4-HMAC-SHA256 Credential="),
        "{signature}"
    );
    assert!(signature.contains(&scope), "{signature}");
    let (_, signed) = signature.split_once("SignedHeaders=").unwrap();
    let signed: Vec<_> = signed.split(',').next().unwrap().split(';').collect();
    assert!(signed.is_sorted() && signed.contains(&"host"), "{signed:?}");
    let given = request.headers.iter().map(|(name, _)| name.as_str());
    for name in given.filter(|name| name.starts_with("x-amz-")) {
        assert!(signed.contains(&name), "{name} is not signed");
    }
    action
}

/// A parameter of a form.
pub fn parameter(request: &Request, name: &str) -> Option<String> {
    let url = format!("http://x/?{}", request.body).parse::<reqwest::Url>();
    let url = url.unwrap();
    let found = url.query_pairs().find(|(key, _)| key == name);
    found.map(|(_, value)| value.into_owned())
}
